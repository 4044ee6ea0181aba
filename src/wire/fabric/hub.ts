/**
 * `fabric-hub`: what a hub says to the nodes that use it, besides what all nodes say to each other.
 * It is sent only to nodes that announced `leaf/1`.
 *
 *     {"role":"fabric-hub","payload":{"kind":"unwanted","topic":"sensors.hall.17"}}
 *     {"role":"fabric-hub","payload":{"kind":"linked","hubs":["ws://10.0.0.2:7400"]}}
 *
 * `unwanted`: nobody outside the node's cluster subscribes to the topic right now. `linked`: the
 * other hubs that this one has a link to.
 */
import { encodeJson } from '../codec/json.ts'
import { OutboundFrame } from '../codec/outbound.ts'

export type HubNotice =
  | { readonly kind: 'unwanted'; readonly topic: string }
  | { readonly kind: 'linked'; readonly hubs: readonly string[] }

export function hubFrame(payload: HubNotice): OutboundFrame<object> {
  return new OutboundFrame<object>({ role: 'fabric-hub', payload }, encodeJson)
}

/** Undefined: it is none that this version knows. */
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
