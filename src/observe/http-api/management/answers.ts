/**
 * What all responses under `/mgmt/v1` share: their envelope, how they are sent, and the format of
 * errors.
 */
import { createHash } from 'node:crypto'
import { promisify } from 'node:util'
import zlib from 'node:zlib'
import type { FastifyReply, FastifyRequest } from 'fastify'
import { type Clock, maskCredentials, type Random } from '../../../core/base/index.ts'
import type { ManagementError } from '../../../core/wire/index.ts'
import type { RequestRefusal } from '../errors.ts'
import { JSON_TYPE } from '../route.ts'
import { TooManyRequests } from './rates.ts'

export interface AnswerDeps {
  readonly clock: Pick<Clock, 'wall'>
  readonly random: Pick<Random, 'ulid'>
}

/**
 * The fields of a large response, as consecutive pieces of JSON text. Building and copying one
 * string of hundreds of kilobytes costs several times as much as handling its pieces.
 */
export class LargeMembers {
  readonly parts: readonly (string | Buffer)[]

  /** @param parts The pieces of JSON text, without the enclosing braces. */
  constructor(parts: readonly (string | Buffer)[]) {
    this.parts = parts
  }
}

/** These show the payloads of messages, which must stay as their senders wrote them. */
const MESSAGE_PATHS = /\/(?:messages|dead-letters)$/
/**
 * The minimum size for compression. A smaller response needs the same number of packets either way.
 */
const COMPRESSION_SIZE_MIN = 1_400
/**
 * A smaller response is compressed at once. The application can take all threads of libuv's pool,
 * and its operators must still get an answer.
 */
const THREAD_SIZE_MIN = 256_000
/**
 * The supported encodings in order of preference. Each uses the parameters that compress the node
 * list fastest, and a small window also uses the least memory.
 */
const ENCODINGS = [
  {
    name: 'zstd',
    compress(text: string | Buffer): Buffer | Promise<Buffer> {
      const { ZSTD_c_compressionLevel: level, ZSTD_c_windowLog: window } = zlib.constants
      const options = { params: { [level]: 1, [window]: 17 } }
      return text.length < THREAD_SIZE_MIN
        ? zlib.zstdCompressSync(text, options)
        : promisify(zlib.zstdCompress)(text, options)
    },
  },
  {
    name: 'gzip',
    compress: (text: string | Buffer): Buffer | Promise<Buffer> =>
      text.length < THREAD_SIZE_MIN
        ? zlib.gzipSync(text, { level: 1 })
        : promisify<string | Buffer, zlib.ZlibOptions, Buffer>(zlib.gzip)(text, { level: 1 }),
  },
] as const

/**
 * Sends a successful response.
 * @param members The response fields. `request_id` and `observed_at` are added in front of them.
 */
export async function sendAnswer(
  { clock, random }: AnswerDeps,
  request: FastifyRequest,
  reply: FastifyReply,
  members: object,
): Promise<FastifyReply> {
  const id = requestId(request, random)
  const frame = `{"request_id":${JSON.stringify(id)},"observed_at":${clock.wall()}`
  if (members instanceof LargeMembers) {
    reply.headers({ 'X-Request-Id': id, 'Cache-Control': 'no-store' }).type(JSON_TYPE)
    return sendText(
      request,
      reply,
      Buffer.concat(
        [frame, ',', ...members.parts, '}'].map((part) =>
          typeof part === 'string' ? Buffer.from(part) : part,
        ),
      ),
    )
  }
  const json = JSON.stringify(members)
  const text = MESSAGE_PATHS.test(request.routeOptions.url ?? '') ? json : maskCredentials(json)
  const tag = `W/"${createHash('sha1').update(text).digest('base64url')}"`
  // Browsers must not cache the response, because after a 304 they would show the old `observed_at`
  // as its age. Applications can still revalidate with the ETag.
  reply.headers({ 'X-Request-Id': id, 'Cache-Control': 'no-store', ETag: tag })
  if (request.headers['if-none-match'] === tag) return reply.code(304).send()
  return sendText(
    request,
    reply.type(JSON_TYPE),
    text === '{}' ? `${frame}}` : `${frame},${text.slice(1)}`,
  )
}

/** Sends a body, compressed if the client supports it and the body is large enough. */
export async function sendText(
  request: FastifyRequest,
  reply: FastifyReply,
  text: string | Buffer,
): Promise<FastifyReply> {
  reply.header('Vary', 'Accept-Encoding')
  const encoding =
    text.length < COMPRESSION_SIZE_MIN
      ? undefined
      : ENCODINGS.find(({ name }) => takes(request, name))
  if (encoding === undefined) return reply.send(text)
  return reply.header('Content-Encoding', encoding.name).send(await encoding.compress(text))
}

/**
 * Returns whether the client accepts an encoding (RFC 9110, 12.5.3). `q=0` excludes an encoding,
 * and `*` stands for all that are not listed.
 */
export function takes({ headers }: FastifyRequest, encoding: 'gzip' | 'zstd'): boolean {
  const codings = new Map<string, boolean>()
  for (const one of String(headers['accept-encoding'] ?? '').split(',')) {
    const [name = '', ...parameters] = one.toLowerCase().split(';')
    const isRuledOut = parameters.some((text) => /^\s*q\s*=\s*0(?:\.0*)?\s*$/.test(text))
    codings.set(name.trim(), !isRuledOut)
  }
  return codings.get(encoding) ?? codings.get('*') ?? false
}

const CODES: Readonly<Record<number, string>> = {
  401: 'unauthenticated',
  403: 'forbidden',
  404: 'not_found',
  405: 'method_not_allowed',
  409: 'conflict',
  428: 'confirmation_required',
  429: 'rate_limited',
  503: 'unavailable',
}

export function sendRefusal(
  { clock, random }: AnswerDeps,
  request: FastifyRequest,
  reply: FastifyReply,
  refusal: RequestRefusal,
): FastifyReply {
  const { message, reason, status, valid } = refusal
  const id = requestId(request, random)
  if (status === 401) reply.header('WWW-Authenticate', 'Bearer')
  if (refusal instanceof TooManyRequests)
    reply.header('Retry-After', String(refusal.retryAfterSeconds))
  const body: ManagementError = {
    request_id: id,
    observed_at: clock.wall(),
    error: {
      code: CODES[status] ?? (status < 500 ? 'invalid_request' : 'internal'),
      message,
      ...(reason && { reason }),
      ...(valid.length > 0 && { details: { suggestions: [...valid] } }),
    },
  }
  return reply
    .code(status)
    .headers({ 'X-Request-Id': id, 'Cache-Control': 'no-store' })
    .type(JSON_TYPE)
    .send(JSON.stringify(body))
}

/**
 * Returns the request id. An id supplied by the client is kept, so that the client can find the
 * response in its own logs.
 */
function requestId({ headers }: FastifyRequest, random: Pick<Random, 'ulid'>): string {
  const given = headers['x-request-id']
  return typeof given === 'string' && /^[\w.:-]{1,128}$/.test(given)
    ? given
    : `req-${random.ulid()}`
}
