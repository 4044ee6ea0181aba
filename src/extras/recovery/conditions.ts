/** The conditions in which this node can find another cluster. */

export const CONDITIONS = [
  'healthy',
  'slow',
  'partial',
  'rerouted',
  'refused',
  'silent',
  'unreachable',
  'awaited',
] as const
export type Condition = (typeof CONDITIONS)[number]

/** The description of each condition. The cluster is not named, and is referred to as "it". */
export const REASONS: Readonly<Record<Condition, string>> = {
  healthy: 'its nodes answer',
  slow: 'it answers, but slowly',
  partial: 'some of its nodes cannot be reached',
  rerouted: 'it has no direct link, but can be reached through another cluster',
  refused: 'its nodes refuse the link',
  silent: 'its link is open, but it does not answer',
  unreachable: 'none of its nodes can be reached, directly or through another cluster',
  awaited: 'its links are down, and only its own nodes can reconnect',
}
