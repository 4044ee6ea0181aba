/** Guarantees that a message between clusters may request. */
export const QUEUE_MESSAGE_GUARANTEES = [
  'fire_and_forget',
  'at_least_once',
  'broadcast',
  'quorum',
] as const
export type QueueMessageGuarantee = (typeof QUEUE_MESSAGE_GUARANTEES)[number]
