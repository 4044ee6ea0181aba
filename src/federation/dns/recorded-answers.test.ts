/**
 * Checks that answers match those of a Python node byte for byte, wherever the Python node has an
 * answer.
 */
import { readFileSync } from 'node:fs'
import { describe, expect, it } from 'vitest'
import { NamespacePolicy } from '../../cluster/authorization/index.ts'
import type { CatalogReader } from '../../cluster/contract/index.ts'
import { createVirtualEnv } from '../../core/base/index.ts'
import { resolveSettings } from '../../core/settings/index.ts'
import { Answers } from './answers.ts'
import { Directory } from './directory.ts'
import { readQuestion, writeAnswer } from './message.ts'

interface Recorded {
  readonly name: string
  readonly transport: 'udp' | 'tcp'
  readonly question: string
  readonly answer: string
}

const recorded = JSON.parse(
  readFileSync(new URL('../../../test/vectors/dns/answers.json', import.meta.url), 'utf8'),
) as readonly Recorded[]

const node = 'ws://127.0.0.1:9710'
const owner = {
  node_id: node,
  cluster_id: 'dnsc',
  ttl_seconds: 120,
  advertised_at: 0,
  scope: 'zone',
}
const plain = { ...owner, tags: [], capabilities: [], metadata: {}, priority: 0, weight: 0 }
const fn = (name: string, rest: object = {}) => ({
  ...owner,
  identity: { name, function_id: name, version: '1.0.0' },
  resources: [],
  tags: [],
  ...rest,
})

const entries = {
  services: [
    {
      ...plain,
      name: 'tradefeed',
      namespace: 'market',
      protocol: 'tcp',
      port: 9000,
      priority: 10,
      weight: 5,
      ttl_seconds: 30,
      targets: ['127.0.0.1', '::1', 'db.internal.example'],
      tags: ['primary'],
      capabilities: ['quotes'],
      metadata: { tier: 'gold', n: 3, flag: true },
    },
    {
      ...plain,
      name: 'logs',
      namespace: 'ops',
      protocol: 'udp',
      port: 514,
      targets: ['127.0.0.1'],
    },
    {
      ...plain,
      name: 'big',
      namespace: 'market',
      protocol: 'tcp',
      port: 9001,
      targets: Array.from({ length: 59 }, (_, i) => `127.0.1.${i + 1}`).sort(),
    },
  ],
  functions: [
    fn('echo'),
    fn('svc.market.quote', {
      tags: ['alpha'],
      spec_digest: 'd521e4439b499267dbf1bea8000ab2b88c4e45d9e95fcc123840c913f1ff1ab8',
    }),
  ],
  queues: [],
}
const nodes = [
  {
    ...owner,
    tags: [],
    resources: [],
    capabilities: ['queue', 'rpc'],
    transport_endpoints: [
      {
        connection_type: 'internal',
        protocol: 'ws',
        host: '127.0.0.1',
        port: 9710,
        endpoint: node,
      },
    ],
  },
]
const catalog = {
  generation: 1,
  list: (kind: keyof typeof entries | 'nodes') => ({ ...entries, nodes })[kind],
  node: (id: string) => nodes.find(({ node_id }) => node_id === id),
} as unknown as CatalogReader

describe('an answer of the DNS gateway', () => {
  const { clock } = createVirtualEnv({ seed: 1 })
  const policy = new NamespacePolicy({ enabled: false, defaultAllow: true, rules: [] })
  const { settings } = resolveSettings({ dnsZones: ['mpreg', 'corp.internal'] })

  it.each(recorded)(
    'matches that of a Python node: $name over $transport',
    ({ answer, question: asked, transport }) => {
      const directory = new Directory({
        clock,
        catalog,
        policy,
        membership: { stateOf: () => undefined },
        viewer: { clusterId: 'dnsc', tenantId: null },
      })
      const answers = new Answers(directory, settings)
      const question = readQuestion(Buffer.from(asked, 'hex'))
      if (question === undefined) throw new Error('it is no question')
      expect(writeAnswer(question, answers.of(question), transport === 'udp').toString('hex')).toBe(
        answer,
      )
    },
  )
})
