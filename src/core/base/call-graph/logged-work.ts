/** Knows which work a log record is about, in MPREG's own log and in that of the application. */
import { traceIdOf, traceKeyOfMessage } from './trace-ids.ts'
import { currentScope, type WorkScope } from './work-scope.ts'

export interface LoggedWork extends Pick<WorkScope, 'job' | 'traceKey'> {
  /** The environment of the node or client that does the work. */
  readonly env?: object | undefined
}

/** What a record says about its work. */
export interface WorkIds {
  readonly traceId: string | undefined
  readonly job: WorkScope['job']
  readonly node: string | undefined
}

const nodeNames = /* @__PURE__ */ new WeakMap<object, () => string>()
/** `scope` was current when the logging began. Work that begins meanwhile has ids of its own. */
let logged: { readonly work: LoggedWork | undefined; readonly scope: unknown } | undefined

/** Says which node has this environment. Its name can change until it has a port. */
export function nameNode(env: object, name: () => string): void {
  nodeNames.set(env, name)
}

export function nodeNameOf(env: object | undefined): string | undefined {
  return env && nodeNames.get(env)?.()
}

/** Runs code that logs about some work outside its scope, such as after that work has failed. */
export function loggingFor<T>(work: LoggedWork | undefined, write: () => T): T {
  const outer = logged
  logged = { work, scope: currentScope() }
  try {
    return write()
  } finally {
    logged = outer
  }
}

/** Describes a message or a job for {@link loggingFor}. */
export function messageWork(
  queue: string,
  id: string,
  headers?: Readonly<Record<string, unknown>>,
  env?: object,
): LoggedWork {
  return { traceKey: traceKeyOfMessage(queue, id, headers?.traceparent), job: { queue, id }, env }
}

/** Returns the ids of the work that the present code does or logs about, if there is any. */
export function currentWorkIds(): WorkIds | undefined {
  const scope = currentScope()
  const named = logged?.scope === scope ? logged?.work : undefined
  const work = named ?? scope
  if (work === undefined) return undefined
  const { job, traceKey } = work
  const node = nodeNameOf(named ? named.env : scope?.site?.env)
  return { traceId: traceKey === undefined ? undefined : traceIdOf(traceKey), job, node }
}
