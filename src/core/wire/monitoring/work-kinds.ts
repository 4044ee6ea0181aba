/** The kinds of work that nodes measure. The dashboard imports this file, so it imports nothing. */

/** The kinds that the paths under `/work` show without `all=true` or `routes=true`. */
const BASIC_KINDS = [
  'call',
  'message',
  'publication',
  'lock',
  'cache',
  'connection',
  'storage',
  'step',
] as const

export const WORK_KINDS = [
  ...BASIC_KINDS,
  'run',
  'dependency',
  'admission',
  'database',
  'resource',
  'route',
] as const
export type WorkKind = (typeof WORK_KINDS)[number]

/** The operation of the rows that count a subject's unfinished work. */
export const OPEN_WORK = 'open'

/** The operation that has the time to the headers of responses whose body took longer. */
export const FIRST_BYTE = 'first_byte'

/** The operation of the rows that count a dependency's requests again, by their statement. */
export const STATEMENT = 'statement'

/** The operation of the rows that count calls again, as their caller has seen them. */
export const ASKED = 'asked'

/** The operation of the rows that count the calls whose caller is still waiting. */
export const UNANSWERED = 'unanswered'

/** Returns whether a row is the caller's end of calls that their callee counts too. */
export function isCallerEnd(kind: string, operation: string | undefined): boolean {
  return kind === 'call' && (operation === ASKED || operation === UNANSWERED)
}

/** The value of the label `reason` for a run that is ready. */
export const WAIT_FOR_WORKER = 'a worker'
/** The values of the label `reason` for waits that the application or an operator asked for. */
export const WAIT_FOR_TIMER = 'a timer'
/** The SQL function `hold_job` stores the same words. */
export const WAIT_FOR_SLOT = 'a slot of their key'
export const WAIT_FOR_RESUME = 'the queue to be resumed'

/** Whether a reason is that of a wait for a signal or a request. */
export function isSignalWait(reason: string | null): boolean {
  return reason !== null && /^(?:signal|request) '/.test(reason)
}

/** Whether runs with this reason wait for a run of another workflow. */
export function isChildWait(reason: string | undefined): boolean {
  return reason?.startsWith("workflow '") === true
}

/** Returns the step for whose retry a run waits, if that is its `reason`. */
export function retriedStepIn(reason: string): string | undefined {
  return /^a retry of step '(.*)'$/.exec(reason)?.[1]
}

/** The values of `reason` for a message that has failed, and for those that must follow another. */
export const WAIT_FOR_RETRY = 'a retry'
export const WAIT_FOR_ORDER_KEY = 'an earlier message with their order key'
export const WAIT_FOR_EARLIER_RUN = 'an earlier run with their order key'

/** The values of `reason` for messages and runs that are being executed. */
export const WAIT_FOR_HANDLER = 'their handler'
export const WAIT_FOR_STEP = 'a running step'

/** The `reason` of a request that has not been sent yet. */
export const WAIT_FOR_SOCKET = 'a free socket of their HTTP agent'
export const WAIT_FOR_POOL = 'a connection of the pool'
export const WAIT_FOR_DEADLOCKED_POOL = 'a pool whose holders all wait for a second connection'
export const WAIT_FOR_BUSY_POOL = 'a pool whose connections are all in long queries'
export const WAIT_FOR_BLOCKING_COMMAND = 'a blocking command'

/** @param sender The name of the work that has sent the command. */
export function blockingCommandReason(sender: string | undefined): string {
  const whose = sender === undefined ? '' : ` of '${sender}'`
  return `${WAIT_FOR_BLOCKING_COMMAND}${whose} on the same connection`
}

export const WAIT_FOR_CONNECTION = 'their client to connect'
export const WAIT_FOR_LOOKUP = 'a name lookup'
export const WAIT_FOR_EXIT = 'the program to exit'
export const WAIT_FOR_GREETING = 'the greeting of the server'
export const WAIT_FOR_REST = 'what is probably the rest of an answer'

export function isWaitForPool(reason = ''): boolean {
  return [WAIT_FOR_POOL, WAIT_FOR_DEADLOCKED_POOL, WAIT_FOR_BUSY_POOL].includes(reason)
}

/** The `reason` of a request for a pooled connection for which the pool has opened one. */
export const WAIT_FOR_NEW_CONNECTION = 'a new connection'

/** The `reason` of the requests that a route has answered with a status from 400 to 499. */
export const REFUSED_REQUEST = 'refused'

/** The kind of answer of a route whose status does not say whether the request has failed. */
export const UNKNOWN_OUTCOME = 'outcome unknown'

/** The `reason` of a send that added nothing, because its queue knew the id or the payload. */
export const DUPLICATE_SEND = 'duplicate'

/** The name of the only subject of the kind `database`. */
export const OWN_DATABASE = 'PostgreSQL'

/** Returns whether the paths under `/work` show this kind and operation without `all=true`. */
export function isBasicWork(kind: string, operation: string | undefined): boolean {
  return operation !== OPEN_WORK && BASIC_KINDS.some((known) => known === kind)
}

/** Returns whether there are several services. If there is only one, no text needs to name it. */
export function hasServices(
  all: Iterable<{
    readonly service?: string | null | undefined
    readonly labels?: { readonly service?: string | undefined }
  }>,
): boolean {
  const services = new Set<string>()
  for (const one of all) {
    const service = one.service ?? one.labels?.service
    if (service && services.add(service).size > 1) return true
  }
  return false
}

/** Returns whether a row is about a server's connection pool, and not about the requests to it. */
export function isOfPool(kind: string, operation: string | undefined): boolean {
  return kind === 'dependency' && (operation === 'acquire' || operation === 'hold')
}
