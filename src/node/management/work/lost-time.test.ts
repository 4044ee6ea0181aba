import { expect, it } from 'vitest'
import type { DataGap } from '../../../core/wire/index.ts'
import { withUnseenWork } from './lost-time.ts'

const RANGE = { since: 0, until: 900 }
/** It has done one operation a second since then. */
const node = (name: string, knownSince: number) => ({
  ...{ node: name, service: 'shop', knownSince },
  rows: [{ kind: 'call', name: 'buy', labels: {}, cell: { count: 900 - knownSince } } as const],
})
const gap = (name: string, since: number, until: number): DataGap => ({
  ...{ node: name, node_id: name, cluster_id: 'eu', service: 'shop', reason: 'down', since, until },
})

it.each<[string, ReturnType<typeof node>[], DataGap[], number[]]>([
  [
    'its successor, and not added nodes',
    [node('b', 0), node('c', 730), node('d', 720)],
    [gap('a', 0, 720)],
    [0, 0, 720],
  ],
  [
    'one successor each',
    [node('c', 600), node('d', 600)],
    [gap('a', 0, 600), gap('b', 0, 600)],
    [600, 600],
  ],
  [
    'the last of a series',
    [node('c', 600), node('d', 610)],
    [gap('a', 0, 300), gap('b', 300, 600)],
    [600, 0],
  ],
  [
    'the node of its name first',
    [node('b', 600), node('c', 610)],
    [gap('a', 0, 610), gap('b', 0, 600)],
    [600, 610],
  ],
  ['no node that has just started', [node('a', 871)], [gap('a', 0, 871)], [0]],
])('gives the lost work of a node to %s', (_, nodes, gaps, unseen) => {
  const rows = withUnseenWork(nodes, RANGE, { gaps })
  expect(rows.map(({ cell }) => Math.round(cell.unseen ?? 0))).toEqual(unseen)
})
