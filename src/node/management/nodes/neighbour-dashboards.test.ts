import { expect, it } from 'vitest'
import { pagesOfNeighbours } from './neighbour-dashboards.ts'

/** @param urls of monitoring services, by node */
function pagesAt(nodeId: string, urls: Readonly<Record<string, string | null>>) {
  const peers = {
    links: () => Object.keys(urls).map((node_url) => ({ node_url })),
    statusOf: (id: string) => ({ monitoring_url: urls[id] }),
  } as unknown as Parameters<typeof pagesOfNeighbours>[0]['peers']
  return pagesOfNeighbours({ nodeId, peers, nameOf: (id) => `node ${id.at(-1)}` })
}

it('names linked nodes whose pages can be opened from where this one can', () => {
  const urls = {
    'ws://10.0.0.2:2': 'http://10.0.0.2:50000/',
    'ws://10.0.0.3:3': 'http://127.0.0.1:50000',
    'ws://10.0.0.1:4': 'http://127.0.0.1:50001',
    'ws://10.0.0.5:5': null,
    'ws://10.0.0.6:6': 'javascript:alert(1)',
  }
  expect(pagesAt('ws://10.0.0.1:1', urls)).toEqual([
    { name: 'node 2', url: 'http://10.0.0.2:50000' },
    { name: 'node 4', url: 'http://127.0.0.1:50001' },
  ])
})
