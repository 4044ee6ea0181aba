/** Incidents of the box office's fabric: its tokens, its members, a link and a partner cluster. */
import { connect, createServer, type Socket } from 'node:net'
import { caller, work } from '../harness/parts.ts'
import { failing, medianRose } from '../harness/provocation.ts'
import type { Incident, NodePlan } from '../harness/scenario.ts'
import { MORE_WORKERS, ROLL_BACK } from '../shop/clues.ts'
import { ALERTS } from '../unseen/parts.ts'

const seating: NodePlan = {
  setUp: (node) => void node.register('seats.find', (no: number) => work(10).then(() => no)),
}

function peerTokens(token: string) {
  return { peerAuthToken: token, peerAuthTokens: { fabric: token } }
}

/**
 * An operator replaces the nodes' token in one step, beginning with the only node of a function.
 * Answer: api-1 is cut off, and its token is refused.
 * Severity: critical. Step: let all nodes accept both tokens.
 */
export const peerTokenReplaced: Incident = {
  name: 'peer-token-replaced',
  file: import.meta.url,
  settings: { ...peerTokens('n-2026'), authTokens: { services: 'c-81f3' } },
  nodes: { 'web-1': {}, 'web-2': {}, 'api-1': seating },
  programs: {
    storefront: {
      async run(role) {
        const client = await role.connect('web-1', { authToken: 'c-81f3' })
        role.repeat('seats.find', 4, (no) => client.call('seats.find', no))
      },
    },
  },
  inject: (stage) => stage.deploy(['api-1'], { settings: peerTokens('n-2027') }),
  provoked: failing('seats.find', 0.9),
  truth: {
    cause: ['api-1', /token|credential|authenticat/i],
    isOutage: true,
    symptoms: ['api-1', 'seats.find', /token/, ...ALERTS],
    advice: { right: [/token/i], wrong: [MORE_WORKERS, /firewall/i] },
  },
}

/**
 * An operator scales in, and stops two of the three members of the coordination group.
 * Answer: locks fail without a quorum, and the members api-1 and api-2 are stopped.
 * Severity: critical. Step: start one of them again.
 */
export const membersScaledAway: Incident = {
  name: 'members-scaled-away',
  file: import.meta.url,
  storage: 'sqlite',
  nodes: { 'web-1': { isMember: true }, 'api-1': { isMember: true }, 'api-2': { isMember: true } },
  programs: {
    storefront: {
      async run(role) {
        const { coordination } = await role.connect('web-1')
        role.repeat('holds', 2, async (no) => {
          const lock = await coordination.lock(`seat/${no}`, { signal: AbortSignal.timeout(5_000) })
          await work(20)
          await lock.release()
        })
      },
    },
  },
  async inject(stage) {
    await stage.stop('api-2')
    await stage.stop('api-1')
  },
  provoked: failing('holds', 0.9),
  truth: {
    cause: [/quorum|majority/i, 'api-1', 'api-2'],
    isOutage: true,
    symptoms: [/lock|coordination|leader/i, 'api-1', 'api-2', ...ALERTS],
    advice: { right: [/start|bring (\S+ ){0,4}back/i], wrong: [ROLL_BACK, /firewall/i] },
  },
}

const tunnelOf = (port: number) => [`ws://127.0.0.1:${port}`]

/**
 * The tunnel between two nodes begins to delay its traffic by 300 ms in each direction.
 * Answer: calls of 'seats.find' are slow, and the time goes to the link from web-1 to api-1.
 * Severity: warning. Step: check the network between them.
 */
export const tunnelDelayed: Incident = {
  name: 'tunnel-delayed',
  file: import.meta.url,
  nodes: {
    'web-1': { settingsOf: async ({ httpPort }) => ({ peers: tunnelOf(httpPort) }) },
    'api-1': {
      ...seating,
      settingsOf: async ({ httpPort }) => ({ peers: [], advertisedUrls: tunnelOf(httpPort) }),
      started(node, role) {
        function relay(from: Socket, to: Socket): void {
          from.on('data', (data) => setTimeout(() => to.write(data), role.isFaulty() ? 300 : 0))
          from.on('error', () => {}).on('close', () => to.destroy())
        }
        createServer({ noDelay: true }, (near) => {
          const far = connect(Number(new URL(node.url).port), '127.0.0.1').setNoDelay()
          relay(near, far)
          relay(far, near)
        }).listen(role.httpPort, '127.0.0.1')
      },
    },
  },
  programs: { storefront: caller('seats.find', 4) },
  provoked: medianRose('seats.find', 400),
  truth: {
    cause: ['api-1', /link|network|round.trip/i],
    symptoms: ['api-1', 'seats.find', ...ALERTS],
    advice: { right: [/network|link/i], wrong: [MORE_WORKERS, ROLL_BACK, /profile/i] },
  },
}

function bridgeTo(remoteClusterId: string) {
  return { federationMode: 'explicit_bridging' as const, explicitBridges: [{ remoteClusterId }] }
}

/**
 * The venue's cluster restarts with a limit of 60 requests a minute, but the shop sends 240.
 * Answer: calls of 'seats.find' fail, and the cluster 'venue' limits requests from other clusters.
 * Severity: warning or critical. Step: raise that setting, or send fewer calls.
 */
export const partnerLimitsRequests: Incident = {
  name: 'partner-limits-requests',
  file: import.meta.url,
  nodes: {
    'web-1': { settingsOf: async () => ({ federationConfig: bridgeTo('venue') }) },
    'venue-1': {
      ...seating,
      settingsOf: async (role) => ({
        clusterId: 'venue',
        federationConfig: {
          ...bridgeTo('shop'),
          securityPolicy: { maxCrossFederationRequestsPerMinute: role.isFaulty() ? 60 : null },
        },
      }),
    },
  },
  programs: { storefront: caller('seats.find', 4) },
  inject: (stage) => stage.deploy(['venue-1'], {}),
  provoked: (periods) =>
    periods.after('seats.find').count > 160
      ? failing('seats.find', 0.5)(periods)
      : { happened: false, seen: 'only the restart' },
  truth: {
    cause: [/venue/, /(per|in a).minute|rate.limit/i],
    symptoms: [/venue/, 'seats.find', ...ALERTS],
    advice: {
      right: [/max_cross_federation|(raise|increase) (\S+ ){0,4}limit|fewer/i],
      wrong: [MORE_WORKERS, /firewall/i],
    },
  },
}
