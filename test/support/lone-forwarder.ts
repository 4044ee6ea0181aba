/**
 * One forwarder, on the node `me` of the cluster `moss`, whose surroundings the test controls. It
 * starts with links to the nodes `a` and `b`, and has the function `f`.
 */
import { createVirtualEnv, type Tracer, type TraceSpan } from '../../src/core/base/index.ts'
import { Cancellation, RunningCall } from '../../src/core/rpc/call.ts'
import { Forwarder } from '../../src/core/rpc/forwarding/forwarder.ts'
import type {
  CallOutcome,
  ForwarderParts,
  RefusedCall,
} from '../../src/core/rpc/forwarding/forwarder-parts.ts'
import { ownCaller } from '../../src/core/rpc/forwarding/internal-calls.ts'
import type { Plan, PlanRequest } from '../../src/core/rpc/index.ts'
import {
  type Command,
  type FabricHeaders,
  type FabricMessage,
  type FunctionEntry,
  RawJson,
} from '../../src/core/wire/index.ts'
import { functionSample } from './catalog-entries.ts'
import { logLines } from './log-lines.ts'

export const TRACEPARENT = `00-${'1'.repeat(32)}-${'2'.repeat(16)}-01`
/** The trace context of every span that the forwarder starts. */
export const OWN_TRACEPARENT = `00-${'1'.repeat(32)}-${'3'.repeat(16)}-01`

export const json = (value: unknown): RawJson => new RawJson(JSON.stringify(value))

export const entryOn = (node_id: string, cluster_id = 'moss'): FunctionEntry =>
  functionSample('f', { node_id, cluster_id })

export const planVia = (next_peer_url: string | null): Plan => ({
  target_cluster: 'fern',
  next_cluster: null,
  next_peer_url,
  planned_path: [],
  federation_path: ['moss'],
  remaining_hops: 3,
  reason: 'no_fabric_path',
  steps: [],
})

export function headersOf(more: Partial<FabricHeaders> = {}): FabricHeaders {
  return {
    correlation_id: 'r',
    source_cluster: 'moss',
    target_cluster: 'moss',
    routing_path: ['a'],
    federation_path: ['moss'],
    hop_budget: 5,
    priority: 'normal',
    metadata: json({}),
    ...more,
  }
}

export function messageWith(payload: object, headers: Partial<FabricHeaders> = {}): FabricMessage {
  return {
    message_id: 'm',
    topic: 'mpreg.rpc',
    message_type: 'rpc',
    delivery: 'at_least_once',
    payload: json(payload),
    headers: headersOf(headers),
    timestamp: 1,
  }
}

/** The payload of a request from `a` for `me`. */
export const requestOf = (more: object = {}) => ({
  kind: 'rpc-request',
  request_id: 'r',
  command: 'f',
  args: [],
  kwargs: {},
  resources: [],
  function_id: null,
  version_constraint: null,
  target_cluster: 'moss',
  target_node: 'me',
  reply_to: 'a',
  federation_path: [],
  federation_remaining_hops: null,
  ...more,
})

/** The payload of an answer from `b` for `me`. */
export const responseOf = (more: object = {}) => ({
  kind: 'rpc-response',
  request_id: 'r',
  success: true,
  result: null,
  error: null,
  responder: 'b',
  reply_to: 'me',
  reply_cluster: 'moss',
  routing_path: ['me', 'b'],
  ...more,
})

interface SentFrame {
  readonly to: string
  readonly headers: Omit<FabricHeaders, 'metadata'> & { readonly metadata: Record<string, unknown> }
  /** The request, answer, cancellation or bundle. */
  readonly body: Record<string, unknown>
}

interface SeenSpan {
  readonly event: string
  readonly attributes: Record<string, unknown>
  isEnded: boolean
  failure?: string
  reported?: string
}

interface CallOptions extends Partial<Pick<RunningCall, 'caller' | 'origin' | 'reporter'>> {
  readonly command?: Partial<Command>
  readonly timeoutMs?: number
  readonly isOnly?: boolean
}

type Execution = Parameters<ForwarderParts['executor']['executeCommand']>

function spanIn(spans: SeenSpan[], event: string, hops?: string): TraceSpan {
  const seen: SeenSpan = { event, attributes: {}, isEnded: false }
  spans.push(seen)
  return {
    context: { traceparent: OWN_TRACEPARENT, tracestate: undefined, hops },
    child: (init) => spanIn(spans, init.event, hops),
    within: (work) => work(),
    set: (attributes) => void Object.assign(seen.attributes, attributes),
    reported(reported) {
      seen.reported = reported
    },
    fail(reason) {
      seen.failure ??= reason
    },
    end() {
      seen.isEnded = true
    },
  }
}

function defaultWorld() {
  return {
    linked: new Set(['a', 'b']),
    /** The links that accept no frame. */
    full: new Set<string>(),
    /** The neighbours that support no extensions. */
    old: new Set<string>(),
    /** The nodes to which a dial succeeds. */
    dialable: new Set<string>(),
    dialError: undefined as Error | undefined,
    /** A link refuses a frame with more characters. */
    roomCharacters: Number.POSITIVE_INFINITY,
    frameBytesMax: 1_000_000,
    isRoutingEnabled: true,
    nextHop: undefined as string | undefined,
    detour: undefined as string | undefined,
    hub: undefined as string | undefined,
    plan: planVia(null),
    /** The endpoints that placement offers, in order. */
    others: [] as FunctionEntry[],
  }
}

export function loneForwarder(
  admission: Partial<ForwarderParts['admission']> = {},
  origins?: ForwarderParts['observer']['origins'],
) {
  const { lines, log } = logLines()
  const env = createVirtualEnv({ seed: 1, log })
  const world = defaultWorld()
  const seen = {
    lines,
    sent: [] as SentFrame[],
    spans: [] as SeenSpan[],
    dials: [] as string[],
    plans: [] as PlanRequest[],
    outcomes: [] as CallOutcome[],
    refusals: [] as RefusedCall[],
    /** What the balancer was told: how each call ended, its duration and the time. */
    endings: [] as unknown[][],
    runs: [] as {
      remainingMs: number
      source: Execution[3]
      outcome: Execution[4]
      flow: Execution[6]
    }[],
    stops: [] as string[],
  }
  const dial = async (node: string): Promise<boolean> => {
    seen.dials.push(node)
    if (world.dialError !== undefined) throw world.dialError
    if (world.dialable.has(node)) world.linked.add(node)
    return world.dialable.has(node)
  }
  const tracer: Tracer = {
    begins: () => false,
    start: (context, { event }) => spanIn(seen.spans, event, context?.hops),
    note: (hops, event) => JSON.stringify([...JSON.parse(hops), event]),
  }
  const forwarder = new Forwarder(env, {
    place: { nodeId: 'me', clusterId: 'moss', hopsMax: 5 },
    links: {
      isConnected: (node) => world.linked.has(node),
      send(to, { text }) {
        if (!world.linked.has(to) || world.full.has(to)) return false
        if (text.length > world.roomCharacters) return false
        const { payload } = JSON.parse(text)
        seen.sent.push({ to, headers: payload.headers, body: payload.payload ?? payload })
        return true
      },
      has: (node) => !world.old.has(node),
      frameBytesMax: () => world.frameBytesMax,
    },
    routes: {
      get isRoutingEnabled() {
        return world.isRoutingEnabled
      },
      nextHop: () => world.nextHop,
      detour: () => world.detour,
      plan(request) {
        seen.plans.push(request)
        return world.plan
      },
      connect: dial,
      dial,
      isHub: (node) => node === world.hub,
    },
    placements: {
      next: (_selector, tried) => world.others.find(({ node_id }) => !tried.has(node_id)),
      sent: () => ({ ended: (...told: unknown[]) => seen.endings.push(told) }) as never,
    },
    admission: { allowsCluster: () => true, requestRefusal: () => undefined, ...admission },
    observer: {
      tracer,
      origins,
      onOutcome: (outcome) => seen.outcomes.push(outcome),
      onRefused: (refused) => seen.refusals.push(refused),
    },
    registry: { find: ({ fun }) => (fun === 'f' ? ({} as never) : undefined) },
    executor: {
      isStopping: false,
      executeCommand(_command, _id, remainingMs, source, outcome, _span, flow) {
        seen.runs.push({ remainingMs, source, outcome, flow })
        return (reason) => void seen.stops.push(reason)
      },
    },
  })

  /** Starts a traced call. `results` receives its value or its error. */
  function call(target: FunctionEntry, options: CallOptions = {}) {
    const { caller = ownCaller('moss'), timeoutMs = 10_000 } = options
    const cancellation = new Cancellation()
    const { monotonic } = env.clock
    const fn = { name: 'f', versionText: '1.0.0' }
    const deadlineMs = monotonic() + timeoutMs
    const running = new RunningCall('u', 'c', caller, deadlineMs, fn, cancellation, monotonic)
    running.span = spanIn([], 'command')
    running.span.child = ({ event }) => spanIn(seen.spans, event)
    running.reporter = options.reporter
    running.origin = options.origin
    const command: Command = {
      name: 'c',
      fun: 'f',
      args: [],
      kwargs: {},
      locs: [],
      function_id: null,
      version_constraint: null,
      target_cluster: null,
      routing_topic: null,
      ...options.command,
    }
    const results: unknown[] = []
    forwarder.functionAt(target, options.isOnly).start?.(command, running, {
      resolve: (value) => void results.push(value.parse()),
      reject: (error) => void results.push(error),
    })
    return { results, running, abort: (reason: Error) => cancellation.abort(reason) }
  }

  /** Delivers a message from the last node of its path. */
  function receive(payload: object, headers: Partial<FabricHeaders> = {}): void {
    forwarder.receive(headers.routing_path?.at(-1) ?? 'a', messageWith(payload, headers))
  }

  /** Answers the last request that was sent alone. */
  function answer(more: object = {}, headers: Partial<FabricHeaders> = {}, suffix = ''): void {
    const id = seen.sent.findLast(({ body }) => body.kind === 'rpc-request')?.body.request_id
    receive(responseOf({ request_id: `${id}${suffix}`, ...more }), {
      routing_path: ['b'],
      ...headers,
    })
  }

  /** Returns the counters that are not 0. */
  const counts = () =>
    Object.fromEntries(Object.entries(forwarder.snapshot()).filter(([, count]) => count !== 0))

  return { ...seen, answer, call, counts, env, forwarder, receive, world }
}
