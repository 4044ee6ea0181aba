/**
 * The trace spans of calls. Their names and attributes follow the OpenTelemetry conventions where
 * those exist. Spans are created only for work that is traced.
 */
import {
  isThenable,
  type SpanAttributes,
  type SpanInit,
  type TraceContext,
  type Tracer,
  type TraceSpan,
  traceIdOf,
  UNIQUE_ID_CHARACTERS_MIN,
} from '../base/index.ts'
import {
  answerWithHops,
  type Command,
  errorLine,
  type FabricHeaders,
  type FabricRpcRequest,
  type FunctionEntry,
  isUpkeepCall,
  type RpcRequest,
} from '../wire/index.ts'

const SYSTEM = { 'rpc.system.name': 'mpreg' } as const

/** Starts the span for a client's request. Returns undefined if the request is not traced. */
export function requestSpan(
  tracer: Tracer,
  request: RpcRequest,
  outerTraceKey: string | undefined,
): TraceSpan | undefined {
  const { trace, u } = request
  const isOutermost =
    (trace ?? outerTraceKey ?? request.trace_key) === undefined &&
    u.length >= UNIQUE_ID_CHARACTERS_MIN
  // The collector then knows the trace by the id that the caller's error has.
  const traceId = isOutermost ? traceIdOf(u) : undefined
  return tracer.start(trace, { ...requestInit(request), traceId })
}

/** Starts the span for a request that a function of the same node makes. */
export function nestedSpan(parent: TraceSpan, request: RpcRequest): TraceSpan {
  return parent.child(requestInit(request))
}

/** Starts the span for a call that a process makes to one of its own systems. */
export function directSpan(tracer: Tracer, u: string, fun: string): TraceSpan | undefined {
  if (!tracer.begins() || isUpkeepCall(fun)) return undefined
  return tracer.start(undefined, requestInit({ cmds: [{ fun }], u }))
}

function requestInit({ cmds, u }: { cmds: readonly Pick<Command, 'fun'>[]; u: string }): SpanInit {
  const [only, ...more] = cmds
  const method = more.length > 0 ? undefined : only?.fun
  return {
    event: 'request',
    ...(method !== undefined && { subject: method }),
    kind: 'server',
    attributes: {
      ...SYSTEM,
      ...(method !== undefined && { 'rpc.method': method }),
      'mpreg.request_id': u,
    },
  }
}

/**
 * Starts the span for one command of a request.
 * @param links Span links to the commands whose results this command uses.
 */
export function commandSpan(
  request: TraceSpan,
  { fun, name }: Command,
  level: number,
  links: readonly TraceContext[],
): TraceSpan {
  const attributes = { ...SYSTEM, 'rpc.method': fun, 'mpreg.command': name, 'mpreg.level': level }
  return request.child({ event: 'command', subject: fun, kind: 'internal', attributes, links })
}

/** Starts the span for a command that is sent to another node. */
export function callSpan(
  command: TraceSpan,
  { fun }: Command,
  { cluster_id, node_id }: FunctionEntry,
): TraceSpan {
  const attributes = {
    ...SYSTEM,
    'rpc.method': fun,
    ...addressOf(node_id),
    'mpreg.target_node': node_id,
    'mpreg.target_cluster': cluster_id,
  }
  return command.child({ event: 'call', subject: fun, kind: 'client', attributes })
}

/** Starts the span for the time that a call waits for a link to be opened. */
export function dialSpan(call: TraceSpan, node: string): TraceSpan {
  return call.child({
    event: 'dial',
    kind: 'client',
    attributes: { ...addressOf(node), 'mpreg.target_node': node },
  })
}

function addressOf(nodeId: string): SpanAttributes {
  const url = URL.parse(nodeId)
  return url === null
    ? {}
    : {
        'server.address': url.hostname,
        ...(url.port !== '' && { 'server.port': Number(url.port) }),
      }
}

/** Starts the span for a request that this node relays. */
export function forwardSpan(
  tracer: Tracer,
  context: TraceContext,
  command: string,
  { routing_path }: FabricHeaders,
  hop: string,
): TraceSpan | undefined {
  const attributes = {
    ...SYSTEM,
    'rpc.method': command,
    'mpreg.previous_hop': routing_path.at(-1) ?? '',
    'mpreg.next_hop': hop,
  }
  return tracer.start(context, { event: 'forward', subject: command, kind: 'internal', attributes })
}

/** Starts the span for another node's request that runs on this node. */
export function executeSpan(
  tracer: Tracer,
  context: TraceContext,
  { command, reply_to, request_id }: FabricRpcRequest,
): TraceSpan | undefined {
  const attributes = {
    ...SYSTEM,
    'rpc.method': command,
    'mpreg.request_id': request_id,
    'mpreg.caller_node': reply_to,
  }
  return tracer.start(context, { event: 'execute', subject: command, kind: 'server', attributes })
}

/** Runs `work` inside a span, and ends the span when the work has finished. */
export function watched(span: TraceSpan, work: () => unknown): unknown {
  try {
    const outcome = span.within(work)
    if (!isThenable(outcome)) {
      span.end()
      return outcome
    }
    return Promise.resolve(outcome).then(
      (value: unknown) => {
        span.end()
        return value
      },
      (error: unknown) => {
        failed(span, error)
        throw error
      },
    )
  } catch (error) {
    failed(span, error)
    throw error
  }
}

function failed(span: TraceSpan, error: unknown): void {
  span.fail(errorLine(error))
  span.end()
}

/**
 * Wraps `respond` so that answering a request also ends its span. If the caller asked for trace
 * reports, the answer includes those of every node.
 */
export function respondTraced(
  span: TraceSpan,
  respond: (text: string) => void,
): (text: string) => void {
  return (text) => {
    span.end()
    const { hops } = span.context
    respond(hops === undefined ? text : answerWithHops(text, hops))
  }
}
