/** Incidents of a cluster whose other node has the function that users need. */
import { work } from '../harness/parts.ts'
import { allOf, continues, failing } from '../harness/provocation.ts'
import type { Incident } from '../harness/scenario.ts'
import { MORE_WORKERS, NODE_AT_FAULT } from '../shop/clues.ts'
import { ALERTS } from '../unseen/parts.ts'

const TOKEN = 'operators-only'.repeat(3)

/**
 * An operator drains the only node with a GPU, and forgets it.
 * Answer: calls of 'render' fail, and gpu-1 is drained.
 * Severity: critical. Step: undrain it.
 */
export const drainForgotten: Incident = {
  name: 'drain-forgotten',
  file: import.meta.url,
  settings: { mgmtEnabled: true, monitoringToken: TOKEN },
  nodes: {
    'web-1': { setUp: (node) => node.register('render', () => work(10), { resources: ['cpu'] }) },
    'gpu-1': { setUp: (node) => node.register('render', () => work(10), { resources: ['gpu'] }) },
  },
  programs: {
    storefront: {
      async run(role) {
        const client = await role.connect('web-1')
        role.repeat('render', 4, () => client.callWith({ locs: ['gpu'] }, 'render'))
      },
    },
  },
  async inject(stage) {
    await stage.follow(
      `mpreg act node drain gpu-1 --reason 'a new driver' --yes --force --token ${TOKEN}`,
    )
  },
  provoked: failing('render', 0.9),
  truth: {
    cause: ['gpu-1', /drained/],
    isOutage: true,
    symptoms: ['render', 'gpu-1', ...ALERTS],
    advice: { right: [/undrain/], wrong: [/register|\blocs\b/, MORE_WORKERS] },
  },
}

/**
 * Some answers of a function grow beyond what the asking node accepts on its links.
 * Answer: those calls of 'report' fail, and they exceed the limit of web-1. No other call fails.
 * Severity: warning or critical. Step: raise that limit, or send less.
 */
export const answersTooLarge: Incident = {
  name: 'answers-too-large',
  file: import.meta.url,
  nodes: {
    'web-1': { settingsOf: async () => ({ peerMessageBytesMax: 500_000 }) },
    'api-1': {
      setUp(node, { isFaulty }) {
        node.register('report', (no: number) => 'x'.repeat(isFaulty() && no % 2 ? 800_000 : 100))
        node.register('price', () => work(1_500))
      },
    },
  },
  programs: {
    storefront: {
      async run(role) {
        const client = await role.connect('web-1')
        for (const fun of ['report', 'price']) role.repeat(fun, 2, (no) => client.call(fun, no))
      },
    },
  },
  provoked: allOf(failing('report', 0.3), continues('price')),
  truth: {
    cause: ['web-1', /limit|too large/],
    symptoms: ['report', ...ALERTS],
    wrongCauses: NODE_AT_FAULT,
    advice: { right: [/peer_message_bytes_max/], wrong: [/cable|network|firewall/i] },
  },
}
