/**
 * The `server` frames: STATUS, which serves as a peer's handshake, keep-alive and health report,
 * and GOODBYE.
 */
import { type Static, Type } from 'typebox'
import { encodeJson, float } from '../codec/json.ts'
import { FreeObject, frameSchema } from '../codec/schema.ts'

const FunctionCatalogEntry = Type.Object({
  name: Type.String(),
  function_id: Type.String(),
  version: Type.String(),
  resources: Type.Array(Type.String()),
})

const Status = Type.Object({
  what: Type.Literal('STATUS'),
  server_url: Type.String(),
  cluster_id: Type.String(),
  instance_id: Type.Optional(Type.String()),
  timestamp: Type.Optional(Type.Number()),
  status: Type.Optional(Type.String()),
  active_clients: Type.Optional(Type.Integer()),
  peer_count: Type.Optional(Type.Integer()),
  funs: Type.Optional(Type.Array(Type.String())),
  locs: Type.Optional(Type.Array(Type.String())),
  function_catalog: Type.Optional(Type.Array(FunctionCatalogEntry)),
  advertised_urls: Type.Optional(Type.Array(Type.String())),
  metrics: Type.Optional(FreeObject),
  /**
   * The protocol extensions that the sender supports, each as `name/version`. Python nodes neither
   * send nor read this field.
   */
  extensions: Type.Optional(Type.Array(Type.String())),
  /** The URL of the sender's HTTP service. Python nodes neither send nor read this field. */
  monitoring_url: Type.Optional(Type.String()),
  /**
   * The sizes of the largest frames that the sender reads, and that it may write. Only a peer that
   * has announced extensions is sent them. `omits_catalog` says that a record of the catalog has
   * just exceeded the limit of the receiver.
   */
  frame_bytes: Type.Optional(
    Type.Object({
      read: Type.Number(),
      written: Type.Number(),
      omits_catalog: Type.Optional(Type.Boolean()),
    }),
  ),
})

export const GOODBYE_REASONS = [
  'graceful_shutdown',
  'maintenance',
  'cluster_rebalance',
  'manual_removal',
] as const
export type GoodbyeReason = (typeof GOODBYE_REASONS)[number]

const Goodbye = Type.Object({
  what: Type.Literal('GOODBYE'),
  departing_node_url: Type.String(),
  cluster_id: Type.String(),
  reason: Type.Enum(GOODBYE_REASONS),
  instance_id: Type.Optional(Type.String()),
  timestamp: Type.Optional(Type.Number()),
})

export type StatusBody = Static<typeof Status>
export type GoodbyeBody = Static<typeof Goodbye>

export const serverFrame = frameSchema(
  Type.Object({
    role: Type.Literal('server'),
    server: Type.Union([Status, Goodbye]),
    u: Type.String(),
  }),
)

/**
 * Encodes a `server` frame. The caller must mark the floats inside `metrics`, as in `float(0)`.
 * @throws {EncodingError} If the body cannot be represented in JSON.
 */
export function encodeServerFrame(u: string, body: StatusBody | GoodbyeBody): string {
  const timed = body.timestamp === undefined ? body : { ...body, timestamp: float(body.timestamp) }
  return `{"role":"server","server":${encodeJson(timed)},"u":${encodeJson(u)}}`
}
