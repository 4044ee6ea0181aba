/** Decides whether a request of GraphQL, JSON-RPC or tRPC has failed despite its status. */
import type { IncomingMessage } from 'node:http'
import type { GraphqlRequest } from './graphql-request.ts'
import { GRAPHQL, RPC_PROTOCOLS, type RpcErrorCode, type RpcProtocol } from './rpc-protocols.ts'
import { thrownText } from './thrown-text.ts'

export type RpcOutcome =
  | { readonly is: 'failed'; readonly text: string; readonly error?: Error }
  | { readonly is: 'refused'; readonly text: string }
  | { readonly is: 'unknown'; readonly protocol: RpcProtocol['name'] }

/** The first bytes that the application has sent. */
export interface FirstChunk {
  readonly request: IncomingMessage
  readonly status: number
  readonly chunk: unknown
  readonly isWhole: boolean
}

const HEAD_CHARACTERS = 512
/** A larger answer with an error would block the event loop for too long. */
const PARSED_BYTES_MAX = 256_000
const JSON_START = /^\s*[[{]/
const MARKUP_START = /^\s*</

/** Returns undefined if the request has succeeded, or if its status says how it has ended. */
export function rpcOutcome(
  sent: FirstChunk,
  graphql: GraphqlRequest | undefined,
): RpcOutcome | undefined {
  const { request, status } = sent
  if (status !== 200 && status !== 207) return undefined
  const body = bodyIn(sent.chunk)
  const head = typeof body === 'string' ? body.slice(0, HEAD_CHARACTERS) : headOf(body)
  const isNamed = graphql?.name !== undefined
  const protocol = isNamed
    ? GRAPHQL
    : RPC_PROTOCOLS.find((one) => one.isUsed(request, status, head))
  if (protocol === undefined || MARKUP_START.test(head)) return undefined
  const errors = JSON_START.test(head) ? errorsIn(body, sent.isWhole, protocol) : undefined
  if (errors !== undefined && errors.length > 0) return outcomeOf(protocol, errors, graphql)
  // Without the names, one operation that always fails would hide among all the others.
  if (errors !== undefined && (protocol !== GRAPHQL || isNamed)) return undefined
  if (errors === undefined && graphql?.failure !== undefined) return failure(protocol, graphql)
  if (errors === undefined && head.startsWith('{"errors":')) return failure(protocol, graphql)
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
  graphql: GraphqlRequest | undefined,
): RpcOutcome {
  const failed = errors.find(({ isRefusal }) => !isRefusal)
  return failed === undefined
    ? { is: 'refused', text: `${protocol.name} refusal ${errors[0]?.code ?? ''}`.trim() }
    : failure(protocol, graphql, failed.code)
}

function failure(protocol: RpcProtocol, graphql?: GraphqlRequest, code?: string): RpcOutcome {
  if (graphql?.failure === undefined) return { is: 'failed', text: errorText(protocol, code) }
  const { error, field } = graphql.failure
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

function headOf(body: Buffer): string {
  return body.toString('latin1', 0, HEAD_CHARACTERS)
}
