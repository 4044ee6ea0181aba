/**
 * Followed requests (`rpc-follow`) have all the members of an `rpc` request, plus some of their
 * own. They get the same response, which may be preceded by partial results.
 */
import { Type } from 'typebox'
import { encodeJson } from '../codec/json.ts'
import { CorrelationId, FreeObject, frameSchema, Maybe, Name } from '../codec/schema.ts'
import { FrameError } from '../errors.ts'
import type { Frame } from '../frame.ts'
import { decodeRpcRequest, type RpcRequest } from './rpc.ts'

const WAITS_MAX = 100
const PARTS_AHEAD_MAX = 10_000
/** The id is used as a segment of topic names, which restricts its characters. */
const ID = /^[\w-]{1,128}$/

const Wait = Type.Object({
  /** The name with which arguments refer to the received value. */
  name: Name,
  /** The command that waits. It may be omitted if the request has only one. */
  command: Maybe(Name),
  topic: Maybe(Name),
  queue: Maybe(Name),
  cache: Maybe(Name),
  request: Maybe(Name),
  where: Maybe(FreeObject),
  backlog_seconds: Maybe(Type.Number()),
  changed: Maybe(Type.Boolean()),
})

const followFrame = frameSchema(
  Type.Object({
    role: Type.Literal('rpc-follow'),
    id: Maybe(Name),
    timeout_ms: Maybe(Type.Number()),
    own_limit: Maybe(Type.Boolean()),
    parts_ahead: Maybe(Type.Integer()),
    waits: Type.Optional(Type.Array(Wait, { maxItems: WAITS_MAX })),
  }),
)

export const takenFrame = frameSchema(
  Type.Object({ role: Type.Literal('rpc-taken'), u: CorrelationId, taken: Type.Integer() }),
)
export const cancelFrame = frameSchema(
  Type.Object({ role: Type.Literal('rpc-cancel'), u: CorrelationId }),
)

export interface FollowRequest {
  readonly request: RpcRequest
  /** The id under which other requests can wait for the result, or null if they cannot. */
  readonly id: string | null
  readonly timeoutMs: number
  /** Whether `timeoutMs` replaces the node's limit. Only streams and waits can ask for that. */
  readonly isOwnLimit: boolean
  readonly partsAhead: number
  readonly waits: readonly WaitRequest[]
}

export interface WaitRequest {
  readonly name: string
  readonly command: string
  readonly kind: 'topic' | 'queue' | 'cache' | 'request'
  /** The topic pattern, queue name, cache key or request id, depending on `kind`. */
  readonly subject: string
  readonly where: Readonly<Record<string, unknown>>
  readonly backlogSeconds: number
  readonly changed: boolean
}

const KINDS = ['topic', 'queue', 'cache', 'request'] as const

/** @throws {FrameError} If the frame is invalid. */
export function decodeFollow(frame: Frame, text: string): FollowRequest {
  const { id = null, own_limit, parts_ahead, timeout_ms, waits = [] } = followFrame.parse(frame)
  const request = decodeRpcRequest({ ...frame, role: 'rpc' }, text)
  if (id !== null && !ID.test(id))
    throw new FrameError('id', 'must be one word of letters, digits, - and _')
  const names = new Set(request.cmds.map(({ name }) => name))
  const read = waits.map((wait, index): WaitRequest => {
    const where = `waits.${index}`
    const command = wait.command ?? (request.cmds.length === 1 ? request.cmds[0]?.name : '')
    if (command === undefined || !request.cmds.some(({ name }) => name === command))
      throw new FrameError(`${where}.command`, 'must be the name of a command')
    if (names.has(wait.name))
      throw new FrameError(
        `${where}.name`,
        `must differ from other names of the request, and '${wait.name}' is one`,
      )
    names.add(wait.name)
    const kinds = KINDS.filter((kind) => (wait[kind] ?? null) !== null)
    const [kind] = kinds
    if (kind === undefined || kinds.length > 1)
      throw new FrameError(where, `must have one of ${KINDS.join(', ')}`)
    const conditions = (wait.where ?? {}) as Readonly<Record<string, unknown>>
    if (Object.keys(conditions).length > 0 && kind !== 'topic' && kind !== 'cache') {
      throw new FrameError(`${where}.where`, 'is for topics and the cache')
    }
    return {
      name: wait.name,
      command,
      kind,
      subject: wait[kind] as string,
      where: conditions,
      backlogSeconds: Math.max(0, wait.backlog_seconds ?? 0),
      changed: wait.changed ?? false,
    }
  })
  return {
    request,
    id,
    timeoutMs: Math.max(0, timeout_ms ?? Number.POSITIVE_INFINITY),
    isOwnLimit: own_limit === true && (read.length > 0 || (parts_ahead ?? 0) > 0),
    partsAhead: Math.min(Math.max(0, parts_ahead ?? 0), PARTS_AHEAD_MAX),
    waits: read,
  }
}

/**
 * Encodes a frame with partial results and, optionally, the progress of the work.
 * @param parts The partial results, each as JSON text.
 */
export function encodeParts(
  u: string,
  parts: readonly string[],
  progress: object | undefined,
): string {
  const more = progress === undefined ? '' : `,"progress":${encodeJson(progress)}`
  // The frame uses `request_id` instead of `u`, because `u` identifies the final response.
  return `{"role":"rpc-parts","request_id":${encodeJson(u)},"parts":[${parts.join(',')}]${more}}`
}
