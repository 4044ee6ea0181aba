/**
 * The data that additional systems show in the model. Their pages are the ones that their
 * definitions declare.
 */

import type { NodeRow, Resolution, SystemPage, SystemRow } from '../../../src/core/wire/index.ts'
import { definitions } from '../../../src/node/host/systems/definitions.ts'
import { systemPageOf } from '../../../src/node/management/answers/system-page.ts'

export function systemPages(isUsed = true): SystemPage[] {
  return definitions.flatMap((definition) => {
    const page = systemPageOf(definition)
    return page === undefined ? [] : [{ ...page, in_use: isUsed || definition.name === 'dns' }]
  })
}

type Fields = Omit<SystemRow, 'name' | 'node_id' | 'cluster_id'> & { readonly name?: string }

/** Returns the rows of the systems' tables, keyed by table type. */
export function systemRows(
  nodes: readonly NodeRow[],
  now: number,
): Readonly<Record<string, readonly SystemRow[]>> {
  const at = (index: number): NodeRow => nodes[index % nodes.length] as NodeRow
  const row = (index: number, fields: Fields): SystemRow => {
    const { cluster_id, name, node_id } = at(index)
    return { node_id, cluster_id, name, ...fields }
  }
  const [first, second, third] = [at(0), at(1), at(2)]
  const refusal = 'port 8080 does not answer: connect ECONNREFUSED 127.0.0.1:8080'
  return {
    services: [
      row(0, {
        mark: 'ok',
        name: 'web.shop',
        state: 'found',
        targets: ['10.0.1.7:8080', '10.0.1.8:8080'],
        since: now - 86_000,
      }),
      row(1, {
        mark: 'warning',
        name: 'search.shop',
        state: `left out: ${refusal}`,
        targets: ['10.0.1.9:8080'],
        since: now - 740,
      }),
      row(2, {
        mark: 'info',
        name: 'feed.market',
        state: 'left out: its node is drained',
        targets: ['[2001:db8::7]:9000'],
        since: now - 60,
      }),
    ],
    dns_gateways: [
      row(0, {
        ...{
          mark: 'ok',
          state: 'answers on port 5300',
          zones: ['mpreg'],
          questions: 184_220,
          unknown_names: 12,
          failed: 0,
        },
        ...{ mean_ms: 0.12, last_error: null },
      }),
    ],
    discovery_sources: [
      row(0, {
        ...{
          mark: 'ok',
          name: 'consul http://10.0.0.5:8500',
          state: 'answers',
          listed: 12,
          answered_at: now - 4,
          errors: 0,
        },
        registered: first.node_id,
      }),
      row(0, {
        ...{
          mark: 'warning',
          name: 'http_endpoint https://clusters.example/list',
          listed: 3,
          answered_at: now - 3_900,
          errors: 41,
        },
        ...{ state: 'https://clusters.example/list answers with status 503', registered: null },
      }),
    ],
    found_nodes: [
      row(0, {
        id: '1',
        mark: 'ok',
        name: second.cluster_id,
        state: 'is linked',
        address: second.node_id,
        source: 'consul http://10.0.0.5:8500',
      }),
      row(0, {
        ...{
          id: '2',
          mark: 'warning',
          name: 'strangers',
          address: 'ws://10.9.0.1:7400',
          source: 'consul http://10.0.0.5:8500',
        },
        state: 'was dialled, but no link was established: cluster alpha is not allowed there',
      }),
    ],
    proposals: [
      row(0, {
        ...{
          id: 'a',
          mark: 'info',
          name: 'quota',
          state: 'open, with 1 of 2 votes',
          value: '{"max":90}',
          ends_at: now + 18,
        },
        ...{ votes_for: [second.node_id], votes_against: [], proposed_by: first.node_id },
      }),
      row(0, {
        ...{
          id: 'b',
          mark: 'ok',
          name: 'colour',
          state: 'agreed',
          value: '"blue"',
          ends_at: now - 4_000,
        },
        ...{
          votes_for: [first.node_id, second.node_id],
          votes_against: [third.node_id],
          proposed_by: first.node_id,
        },
      }),
    ],
    recoveries: [
      row(0, {
        ...{
          mark: 'warning',
          name: 'gamma',
          state: 'none of its nodes can be reached, directly or through another cluster',
          since: now - 95,
        },
        ...{
          remedy: 'retries with increasing delays',
          next: 'dials ws://10.2.0.10:7400 in 12 s',
        },
      }),
    ],
    hubs: [
      row(0, {
        mark: 'ok',
        state: 'reaches all other hubs',
        clusters: 118,
        nodes: 240,
        takeovers: 0,
      }),
      row(1, {
        mark: 'warning',
        state: 'has no link to ws://10.0.0.3:7400',
        clusters: 121,
        nodes: 251,
        takeovers: 60,
      }),
    ],
    hub_clusters: [
      row(0, { name: 'oslo', mark: 'ok', state: 'first choice', nodes: 2 }),
      row(1, {
        name: 'bergen',
        mark: 'warning',
        state: `stands in for one of ${first.node_id}, ws://10.0.0.3:7400`,
        nodes: 3,
      }),
    ],
    coordination_members: [
      row(0, {
        mark: 'ok',
        state: 'leads',
        since: now - 7_200,
        term: 4,
        committed: 10_482,
        applied: 10_482,
      }),
      row(1, {
        mark: 'ok',
        state: `follows ${first.node_id}`,
        since: now - 7_200,
        term: 4,
        committed: 10_482,
        applied: 10_481,
      }),
      row(2, { state: 'reports nothing', since: null, term: null, committed: null, applied: null }),
    ],
    locks: [
      row(0, {
        mark: 'ok',
        name: 'nightly',
        held_by: ['clean-up.sh 4711 on oak'],
        waiting: 2,
        next: 'clean-up.sh 812 on elm',
        token: 10_411,
      }),
    ],
    ledgers: [
      row(0, {
        ...{
          mark: 'ok',
          state: 'takes records',
          latest_at: now - 40,
          blocks: 18_211,
          size_bytes: 24_600_000,
          checked_at: now - 86_000,
        },
        ...{ refused: 0, chain: `${first.cluster_id}/${first.name}` },
      }),
      row(1, {
        ...{
          mark: 'critical',
          latest_at: now - 5_400,
          blocks: 903,
          size_bytes: 1_200_000,
          checked_at: now - 86_000,
        },
        state:
          'cannot be written: /var/lib/mpreg/ledger.sqlite cannot grow, because only the reserve of its disk is free',
        ...{ refused: 12, chain: `${second.cluster_id}/${second.name}` },
      }),
    ],
    organisations: [row(0, { name: 'council', open_votes: 1, members: 3, decided: 11 })],
    ledger_votes: [
      row(0, {
        ...{
          id: 'a',
          mark: 'info',
          name: 'Market: not for gamma',
          state: 'open: 2 for and 1 against',
          ends_at: now + 7_000,
        },
        ...{ organisation: 'council', proposed_by: 'alpha' },
      }),
      row(0, {
        ...{
          id: 'b',
          mark: 'warning',
          name: 'New hub in Oslo',
          ends_at: now - 90_000,
          organisation: 'council',
          proposed_by: 'beta',
        },
        state: 'ended, but not counted yet: 3 for and 0 against',
      }),
    ],
    shared_settings: [row(0, { name: 'shop/', keys: 14, characters: 2_210, changed: 10_480 })],
  }
}

/** Returns the explanation that the system responsible for `kind` gives, whatever the name. */
export function explanationOf(
  kind: string,
  name: string,
  nodes: readonly NodeRow[],
  now: number,
): Resolution {
  const [node] = nodes as [NodeRow]
  const reasons = [{ code: 'dials', text: 'its link ended: connection closed; 4 dials failed' }]
  return {
    ...{
      kind,
      name,
      verdict: 'unreachable',
      reason: `${name} cannot be reached from ${node.node_id}.`,
      since: now - 95,
    },
    ...{ callers: [], refusals: [], commands: [`mpreg explain ${kind} ${name}`] },
    candidates: [{ nodes: [node], count: 1, qualifies: false, chosen: false, reasons, facts: {} }],
    evidence: [
      { what: 'next', at: null, text: 'dials again in 12 s' },
      { what: 'tried', at: now - 90, text: 'immediate_retry: unreachable: dials again at once' },
    ],
  }
}
