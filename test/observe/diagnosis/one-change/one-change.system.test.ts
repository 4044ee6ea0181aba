/** Runs one trial for each kind of decision. The long test has all of them. */

import { expect, it } from 'vitest'
import { sampleOf } from '../../../support/sampled.ts'
import { play } from './play.ts'
import { allChanges, allTrials, titleOf, verdictOf } from './trials.ts'

const STRICT = 'path-vector, no fallback'
const trials = allChanges().flatMap(allTrials)

function trialOf(change: string, place: string) {
  const trial = trials.find((one) => titleOf(one).includes(change) && titleOf(one).endsWith(place))
  if (trial === undefined) throw new Error('there is no such trial')
  return trial
}

it('has another value for every setting that is not exempt', () => {
  const lacking = allChanges().filter((one) => 'path' in one && one.value === undefined)
  expect(lacking).toEqual([])
})

it.each(
  sampleOf([
    ['node drain', 'n2 in placement', 'named'],
    ['node detach', 'n1 in peers', 'named there'],
    ['node route-policy {"direction":"import","allowed', `n1 in clusters, ${STRICT}`, 'named'],
    ['queue delete {', 'n1 in peers', 'named'],
    ['cluster_id', 'n1 in peers', 'named'],
    ['cluster_id', 'n2 in placement', 'named'],
    ['fabric_routing_enabled', 'n0 in peers', 'named'],
    ['peer_message_bytes_max', 'n0 in peers', 'named'],
    ['fabric_catalog_ttl_seconds = 1 ', `n4 in clusters, ${STRICT}`, 'named'],
    ['fabric_routing_max_hops = 1 ', `n4 in clusters, ${STRICT}`, 'named'],
    ['max_cross_federation_requests_per_minute = 1 ', `n4 in clusters, ${STRICT}`, 'named'],
    ['allowed_functions_cross_federation = ["shop', `n4 in clusters, ${STRICT}`, 'named'],
    ['hold_down_seconds = 60000', `n1 in clusters, ${STRICT}`, 'named'],
    ['fabric_link_state_area = ', 'n1 in clusters, link-state, no fallback', 'named'],
    // A poll that did not wait under this deadline would keep the simulation at one moment.
    ['rpc_request_timeout_seconds = 1 ', 'n1 in peers', 'named'],
    // Link-state updates must cross three bridges before they expire.
    ['release = ', 'n0 in clusters, link-state, no fallback', 'harmless'],
    ['fabric_route_ttl_seconds = 1 ', `n0 in clusters, ${STRICT}`, 'named'],
  ]),
)('%s at %s is %s', { timeout: 120_000 }, async (change, place, verdict) => {
  const trial = trialOf(change, place)
  expect(verdictOf(trial, await play(trial))).toBe(verdict)
})

it.each(
  sampleOf([
    ['node detach', 'n1 in returns', 'send', 'named there'],
    ['node detach', `n1 in clusters, ${STRICT}`, 'publication', 'named there'],
    ['peers = ["ws://nowhere', 'n1 in returns', 'publication', 'named there'],
    [
      'allowed_foreign_cluster_ids = ["stranger',
      `n4 in clusters, ${STRICT}`,
      'publication',
      'named',
    ],
    ['allowed_foreign_cluster_ids = ["stranger', `n4 in clusters, ${STRICT}`, 'send', 'named'],
    ['fabric_routing_max_hops = 1 ', `n4 in clusters, ${STRICT}`, 'send', 'named'],
    ['fabric_routing_enabled', `n0 in clusters, ${STRICT}`, 'send', 'named'],
    ['fabric_routing_enabled', `n1 in clusters, ${STRICT}`, 'send', 'named'],
    ['"enabled":true,"default_allow":false}', `n0 in clusters, ${STRICT}`, 'send', 'named'],
    ['"enabled":true,"default_allow":false}', `n0 in clusters, ${STRICT}`, 'publication', 'named'],
  ] as const),
)(
  '%s at %s, with no other traffic than one %s a second, is %s',
  { timeout: 120_000 },
  async (change, place, only, verdict) => {
    const trial = { ...trialOf(change, place), only }
    expect(verdictOf(trial, await play(trial))).toBe(verdict)
  },
)

it('is critical if a node comes back without any link, and so knows no function', async () => {
  const { problems } = await play(trialOf('cluster_id', 'n0 in peers'))
  expect(problems[0]).toMatchObject({ code: 'policy_blocks_peer', severity: 'critical' })
}, 120_000)
