/** A node that comes back with wrong settings is reported as refused, and not as stopped. */

import { describe, expect, it, onTestFinished } from 'vitest'
import type { SettingsInput } from '../../src/node/app/index.ts'
import { createFederation } from '../cluster/fabric/clusters.ts'
import { sampleTests } from '../support/sampled.ts'
import { keepCalling } from './broken-hops.ts'

const MISTAKES = {
  'allow list': {
    federationConfig: { federationMode: 'explicit_bridging', allowedForeignClusterIds: ['prak'] },
  },
  credential: { peerAuthTokens: { other: 'a-token-that-park-does-not-have' } },
  'cluster id': { clusterId: 'bnak' },
} satisfies Record<string, SettingsInput>

/** The function `pay` of cluster park keeps calling cluster bank. */
async function parkAndBank(dialer: string) {
  let ofBank: SettingsInput = {}
  const { fabric } = await createFederation({
    nodes: { park: 1, bank: 1 },
    bridges: [dialer === 'park' ? ['park', 'bank'] : ['bank', 'park']],
    monitored: true,
    settings: { gossipInterval: 2 },
    settingsOf: (name) => (name === 'bank' ? ofBank : {}),
  })
  onTestFinished(() => fabric.close())
  const park = fabric.node(0)
  fabric.register(0, 'pay', () =>
    park.call('at.bank').catch(() => Promise.reject(new Error('no payment'))),
  )
  await fabric.advance(15_000)
  keepCalling(fabric, 'pay')
  await fabric.advance(180_000)
  return {
    fabric,
    explain: () => fabric.settle(park.explain.ask('route', 'bank')),
    startBank(settings: SettingsInput) {
      ofBank = settings
      return fabric.start(1)
    },
  }
}

describe.each(['stop', 'crash'] as const)('a node that returns after a %s', (end) => {
  sampleTests()
  it.each([
    ['allow list', 'park', 'policy_blocks_peer'],
    ['allow list', 'bank', 'policy_blocks_peer'],
    ['credential', 'park', 'peer_refused'],
    ['cluster id', 'bank', 'policy_blocks_peer'],
  ] as const)('with a wrong %s is one problem if %s dials', async (mistake, dialer, code) => {
    const { explain, fabric, startBank } = await parkAndBank(dialer)
    await fabric[end](1)
    await startBank(MISTAKES[mistake])
    await fabric.advance(80_000)
    expect((await explain()).walk?.outcome).toBe('link_refused')
    expect(fabric.node(0).explain.peer(fabric.url(1)).verdict).toBe('not_linked')
    const problems = fabric.problems(0)
    expect(
      problems.map((one) => one.code),
      problems.map((one) => one.summary).join('\n'),
    ).toEqual([code])
    expect(problems[0]?.consequences.map((one) => one.code)).toContain('work_failing')
  })
})

it('a goodbye takes precedence over an older refusal', async () => {
  const { explain, fabric, startBank } = await parkAndBank('bank')
  await fabric.stop(1)
  for (const settings of [MISTAKES['cluster id'], {}]) {
    await startBank(settings)
    await fabric.advance(20_000)
    await fabric.stop(1)
  }
  await fabric.advance(5_000)
  expect((await explain()).walk?.outcome).toBe('stopped')
  expect(fabric.node(0).explain.peer(fabric.url(1)).verdict).toBe('departed')
})
