/**
 * The `fabric-hub` frame carries notices from a hub to the nodes that use it, in addition to the
 * frames that all nodes exchange. It is sent only to nodes that have announced `leaf/1`.
 *
 *     {"role":"fabric-hub","payload":{"kind":"unwanted","topic":"sensors.hall.17"}}
 *     {"role":"fabric-hub","payload":{"kind":"linked","hubs":["ws://10.0.0.2:7400"]}}
 *
 * `unwanted` says that the topic currently has no subscribers outside the node's cluster. `linked`
 * lists the other hubs to which this hub is connected.
 */
import { encodeJson } from '../codec/json.ts'
import { OutboundFrame } from '../codec/outbound.ts'

export type HubNotice =
  | { readonly kind: 'unwanted'; readonly topic: string }
  | { readonly kind: 'linked'; readonly hubs: readonly string[] }

export function hubFrame(payload: HubNotice): OutboundFrame<object> {
  return new OutboundFrame<object>({ role: 'fabric-hub', payload }, encodeJson)
}

/** Reads a hub notice. Returns undefined if the payload is not a notice that this version knows. */
export function readHubNotice(payload: unknown): HubNotice | undefined {
  const { hubs, kind, topic } = (payload ?? {}) as {
    readonly kind?: unknown
    readonly topic?: unknown
    readonly hubs?: unknown
  }
  if (kind === 'unwanted' && typeof topic === 'string') return { kind, topic }
  if (kind === 'linked' && Array.isArray(hubs) && hubs.every((hub) => typeof hub === 'string'))
    return { kind, hubs }
  return undefined
}
