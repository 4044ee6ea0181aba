const UPKEEP =
  /^(?:queue_(?:(?:cancel_)?receive|nack|(?:ack|job_complete)(?:_many)?|extend|note_work|triggers|job_(?:take|settle)_failure)|lock_renew|kv_watch)$/

/**
 * Whether MPREG calls a function by itself, to poll, to renew a lease or to settle a message. Such
 * a call has no span. The name decides, because the client and the node must agree.
 */
export function isUpkeepCall(fun: string): boolean {
  return UPKEEP.test(fun)
}

/** Whether consumers use this function to ask for work, which they do all the time. */
export function isConsumerPoll(fun: string): boolean {
  return fun === 'queue_receive' || fun === 'queue_job_take_failure'
}
