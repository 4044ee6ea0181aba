/**
 * The protocols that report errors in the body of an answer with the status 200. Only the codes of
 * their errors are read, because the messages often quote the request.
 */
import type { IncomingMessage } from 'node:http'
import { isErrorCode } from './refused-error.ts'

export interface RpcProtocol {
  readonly name: 'GraphQL' | 'JSON-RPC' | 'tRPC'
  /** An answer without this text has no error. */
  readonly marker: string
  /** @param head The first characters of the answer. */
  isUsed(request: IncomingMessage, status: number, head: string): boolean
  /** How an answer begins, whether it is whole or streamed. */
  readonly answerStart: RegExp
  /** A line that the head of each answer has. */
  readonly answerHeader?: RegExp
  /** Returns the errors of one answer, which may be a member of a batch. */
  errorsIn(answer: Members): RpcErrorCode[]
}

export interface RpcErrorCode {
  readonly code: string | undefined
  /** Whether it corresponds to a status from 400 to 499. */
  readonly isRefusal: boolean
  /** The field of GraphQL that has failed. */
  readonly path?: readonly unknown[] | undefined
}

type Members = Readonly<Record<string, unknown>>

const GRAPHQL_PATH = /^[^?]*\b(?:graphql|gql)\/?(?:\?|$)/i
const GRAPHQL_IN_QUERY = /[?&](?:query|extensions)=/
const GRAPHQL_DOCUMENT = /^\s*(?:(?:query|mutation|fragment)\b[^{]{0,2000})?\{\s*[A-Za-z_]/
/** The specification gives each error a message, and those of a field a location. */
const GRAPHQL_ERRORS = /^\[?\{"errors":\[\{"message":.*"locations":\[\{"line":/s
/** These are the codes of Apollo Server, and the usual ones of applications. */
const GRAPHQL_REFUSAL =
  /^(?:BAD_USER_INPUT|USER_INPUT_ERROR|BAD_REQUEST|UNAUTHENTICATED|UNAUTHORIZED|FORBIDDEN|NOT_FOUND|TOO_MANY_REQUESTS)$/
const JSON_RPC_VERSION = /"jsonrpc": ?"2\.0"/
/** Section 5.1 of JSON-RPC 2.0 has these codes for requests that are wrong. */
const JSON_RPC_REFUSALS: readonly unknown[] = [-32700, -32600, -32601, -32602]
const TRPC_BATCH = /^\[\{"(?:result|error)":/
const MULTI_STATUS = 207

export const GRAPHQL: RpcProtocol = {
  name: 'GraphQL',
  marker: '"errors"',
  // A stream consists of the parts of a multipart body, or of server-sent events.
  answerStart: /^\s*(?:(?:\[\s*)?\{\s*"(?:data|errors|extensions)"|--|:|event:)/,
  isUsed(request, _status, head) {
    if (!mayCarryOperation(request)) return false
    const { query } = bodyOf(request)
    return (
      GRAPHQL_PATH.test(targetOf(request)) ||
      request.headers.accept?.includes('graphql-response') === true ||
      (typeof query === 'string' && GRAPHQL_DOCUMENT.test(query)) ||
      GRAPHQL_ERRORS.test(head)
    )
  },
  errorsIn: (answer) =>
    (Array.isArray(answer.errors) ? answer.errors : []).map((error) => {
      const given = error?.extensions?.code
      const code = codeIn(given)
      // Without `data`, the request was rejected before its execution (section 7.1 of GraphQL).
      const isRejected = !('data' in answer) && code !== 'INTERNAL_SERVER_ERROR'
      const isMissing = typeof given === 'string' && given.endsWith('_NOT_FOUND')
      const path = Array.isArray(error?.path) ? error.path : undefined
      return { code, isRefusal: isRejected || isMissing || GRAPHQL_REFUSAL.test(code ?? ''), path }
    }),
}

const JSON_RPC: RpcProtocol = {
  name: 'JSON-RPC',
  answerStart: /^\s*(?:(?:\[\s*)?\{\s*"(?:jsonrpc|id|result|error)"|event:|data:)|"jsonrpc"/,
  marker: '"error"',
  isUsed: (request, _status, head) =>
    request.method === 'POST' && (JSON_RPC_VERSION.test(head) || bodyOf(request).jsonrpc === '2.0'),
  errorsIn({ error }) {
    if (!error) return []
    const { code } = Object(error)
    // An application may put any number into its own codes.
    const isReserved = Number.isInteger(code) && code >= -32768 && code <= -32000
    return [
      { code: isReserved ? `${code}` : undefined, isRefusal: JSON_RPC_REFUSALS.includes(code) },
    ]
  },
}

const TRPC: RpcProtocol = {
  name: 'tRPC',
  // A stream begins with the numbers of its calls, or in version 10 with a brace alone.
  answerStart: /^(?:\[?\{"(?:result|error|json|\d+)":|\{\s*$)/,
  answerHeader: /^(?:vary:.*\btrpc-|HTTP\S* 207)/im,
  marker: '"error"',
  // Any other answer of tRPC has the status of its errors.
  isUsed: (request, status, head) =>
    request.headers['trpc-accept'] !== undefined ||
    (status === MULTI_STATUS && (TRPC_BATCH.test(head) || /[?&]batch=1/.test(targetOf(request)))),
  errorsIn({ error }) {
    if (!error) return []
    // A transformer such as superjson moves the error into `json`.
    const { code, httpStatus } = Object((Object(error).json ?? error).data)
    return [{ code: codeIn(code), isRefusal: httpStatus < 500 }]
  },
}

export const RPC_PROTOCOLS: readonly RpcProtocol[] = [TRPC, JSON_RPC, GRAPHQL]

/** A page that runs GraphQL to render itself is no endpoint of GraphQL. */
export function mayCarryOperation(request: IncomingMessage): boolean {
  return request.method === 'POST' || GRAPHQL_IN_QUERY.test(request.url ?? '')
}

function codeIn(value: unknown): string | undefined {
  return typeof value === 'string' && (isErrorCode(value) || GRAPHQL_REFUSAL.test(value))
    ? value
    : undefined
}

/** Express removes the path of a router from `url`. */
function targetOf(request: IncomingMessage): string {
  return Reflect.get(request, 'originalUrl') ?? request.url ?? ''
}

/**
 * Returns the body that a framework has parsed. Some hosts parse it in a getter, which may throw.
 */
function bodyOf(request: IncomingMessage): Members {
  const body = Object.getOwnPropertyDescriptor(request, 'body')?.value
  return Object(Array.isArray(body) ? body[0] : body)
}
