/** Decides whether a request of GraphQL, JSON-RPC or tRPC has failed despite its status. */
import type { IncomingMessage, ServerResponse } from 'node:http'
import type { GraphqlRequest, ResolverFailure } from './graphql-request.ts'
import { GRAPHQL, RPC_PROTOCOLS, type RpcErrorCode, type RpcProtocol } from './rpc-protocols.ts'
import { thrownText } from './thrown-text.ts'

export type RpcOutcome =
  | {
      readonly is: 'failed'
      readonly text: string
      readonly error?: Error
      /** Whether the answer also has a refusal, whose error the application may have logged. */
      readonly hasRefusal?: boolean
    }
  | { readonly is: 'refused'; readonly text: string }
  | { readonly is: 'unknown'; readonly protocol: RpcProtocol['name'] }

/** The first bytes that the application has sent. */
export interface FirstChunk {
  readonly request: IncomingMessage
  readonly response: ServerResponse
  readonly status: number
  readonly chunk: unknown
  readonly isWhole: boolean
}

const HEAD_CHARACTERS = 512
/** A larger answer with an error would block the event loop for too long. */
const PARSED_BYTES_MAX = 256_000
const JSON_START = /^\s*[[{]/
const COMPRESSED = /^content-encoding: *(?!identity)\w/im
const OTHER_CONTENT = /^content-type: (?![^\r\n]{0,60}(?:json|multipart|event-stream))/im
/** Resolvers refuse a request with these classes, and their spans lack the code that says so. */
const MAY_REFUSE = /^(?:GraphQL|Apollo|Authentication|Forbidden|UserInput)Error$/

/** Returns undefined if the request has succeeded, or if its status says how it has ended. */
export function rpcOutcome(
  sent: FirstChunk,
  graphql: GraphqlRequest | undefined,
): RpcOutcome | undefined {
  const { request, status } = sent
  if (status !== 200 && status !== 207) return undefined
  const body = bodyIn(sent.chunk)
  const head = headOf(body)
  const isNamed = graphql?.name !== undefined
  // Any client can make its request look like a protocol, so the answer must agree.
  const isSpoken = (one: RpcProtocol) =>
    one.isUsed(request, status, head) && mayBeAnswerOf(one, head, sent.response)
  const protocol = isNamed ? GRAPHQL : RPC_PROTOCOLS.find(isSpoken)
  if (protocol === undefined) return undefined
  const errors = JSON_START.test(head) ? errorsIn(body, sent.isWhole, protocol) : undefined
  const failures = graphql?.failures ?? []
  if (errors !== undefined && errors.length > 0) return outcomeOf(protocol, errors, failures)
  // Without the names, one operation that always fails would hide among all the others.
  if (errors !== undefined && (protocol !== GRAPHQL || isNamed)) return undefined
  if (errors === undefined && failures.length > 0) return outcomeOfSpans(protocol, failures)
  if (errors === undefined && head.startsWith('{"errors":')) return failure(protocol)
  return isNamed && graphql?.hasResolvers ? undefined : { is: 'unknown', protocol: protocol.name }
}

/** Returns undefined if the body cannot be read, such as a part of a stream. */
function errorsIn(
  body: string | Buffer,
  isWhole: boolean,
  protocol: RpcProtocol,
): RpcErrorCode[] | undefined {
  if (isWhole && !body.includes(protocol.marker)) return []
  if (body.length > PARSED_BYTES_MAX) return undefined
  try {
    const text = body.toString()
    const errors = [JSON.parse(text)].flat().flatMap((one) => protocol.errorsIn(Object(one)))
    // A stream of JSON lines may report an error in a later one.
    const isLine = !isWhole && text.endsWith('\n')
    return errors.length === 0 && isLine ? undefined : errors
  } catch {
    return undefined
  }
}

function outcomeOf(
  protocol: RpcProtocol,
  errors: readonly RpcErrorCode[],
  failures: readonly ResolverFailure[],
): RpcOutcome {
  const failed = errors.filter(({ isRefusal }) => !isRefusal)
  if (failed.length === 0)
    return { is: 'refused', text: `${protocol.name} refusal ${errors[0]?.code ?? ''}`.trim() }
  const paths = new Set<unknown>(failed.flatMap(pathsOf))
  // A server may remove the paths from its errors.
  const cause =
    paths.size > 0 ? failures.find(({ path }) => paths.has(path)) : likeliestCause(failures)
  return { ...failure(protocol, cause, failed[0]?.code), hasRefusal: failed.length < errors.length }
}

/** With the option `mergeItems`, a span has a star in place of each index. */
function pathsOf({ path }: RpcErrorCode): string[] {
  if (path === undefined) return []
  const keys = path.filter((key) => typeof key !== 'object')
  return [keys.join('.'), keys.map((key) => (typeof key === 'number' ? '*' : key)).join('.')]
}

function outcomeOfSpans(protocol: RpcProtocol, failures: readonly ResolverFailure[]): RpcOutcome {
  const cause = likeliestCause(failures)
  return cause === undefined ? { is: 'unknown', protocol: protocol.name } : failure(protocol, cause)
}

/** The error of a span has a message only if it is a system's or the engine's, and so a fault. */
function likeliestCause(failures: readonly ResolverFailure[]): ResolverFailure | undefined {
  const faults = failures.filter(({ error }) => !MAY_REFUSE.test(error.name))
  return faults.find(({ error }) => error.message !== '') ?? faults[0]
}

function failure(
  protocol: RpcProtocol,
  cause?: ResolverFailure,
  code?: string,
): Extract<RpcOutcome, { is: 'failed' }> {
  if (cause === undefined) return { is: 'failed', text: errorText(protocol, code) }
  const { error, field } = cause
  const place = field === undefined ? '' : ` in ${field}`
  const thrown = error.message === '' ? error.name : thrownText(error)
  return { is: 'failed', text: `${errorText(protocol)}${place}: ${thrown}`, error }
}

function errorText({ name }: RpcProtocol, code?: string): string {
  return `${name} error${code === undefined ? '' : ` ${code}`}`
}

function bodyIn(chunk: unknown): string | Buffer {
  if (typeof chunk === 'string' || Buffer.isBuffer(chunk)) return chunk
  return chunk instanceof Uint8Array
    ? Buffer.from(chunk.buffer, chunk.byteOffset, chunk.length)
    : ''
}

/** Returns the first characters of a chunk. */
export function headOf(chunk: unknown): string {
  const body = bodyIn(chunk)
  return typeof body === 'string'
    ? body.slice(0, HEAD_CHARACTERS)
    : body.toString('latin1', 0, HEAD_CHARACTERS)
}

/**
 * A compressed answer is judged by its headers.
 * @param head The first characters of the answer.
 */
export function mayBeAnswerOf(
  protocol: RpcProtocol,
  head: string,
  response: ServerResponse,
): boolean {
  if (protocol.answerStart.test(head)) return true
  const headers = headerText(response)
  if (!COMPRESSED.test(headers) || OTHER_CONTENT.test(headers)) return false
  return protocol.answerHeader?.test(headers) ?? true
}

/** `getHeaders` does not know the headers that were passed to `writeHead`. */
function headerText(response: ServerResponse): string {
  const sent: unknown = Reflect.get(response, '_header')
  if (typeof sent === 'string') return sent
  return Object.entries(response.getHeaders())
    .map(([name, value]) => `${name}: ${value}`)
    .join('\r\n')
}
