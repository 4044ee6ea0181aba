/** The step of `run.sendEvent`. */

import { CodeStep } from './code-step.ts'
import type { NamedEvent } from './event-api.ts'
import { chainThrough } from './event-chain.ts'
import { isFinalRefusal } from './final-refusal.ts'
import { deliveryText } from './job-step.ts'
import type { StepInit } from './open-step.ts'
import type { Step, StepOptions } from './workflow-api.ts'

const RETRY_MS_MAX = 30_000

/**
 * An outage of the queue of events must not fail the run, whereas an invalid event fails at once.
 */
const RETRIES: StepOptions = {
  retries: Number.POSITIVE_INFINITY,
  retryDelayMs: (attempt, error) =>
    !isFinalRefusal(error) && Math.min(RETRY_MS_MAX, 250 * 2 ** attempt),
}

/**
 * The event gets the idempotency key of the step as its id, so a repeated attempt sends nothing.
 */
export function eventStep(init: StepInit, event: NamedEvent): CodeStep {
  const { deps, store } = init.host
  const send = async ({ idempotencyKey }: Step): Promise<string> => {
    const { tags: inherited } = store.message
    const chain = chainThrough(init.host)
    const { id = idempotencyKey } = event
    await deps.client.events?.store([{ ...event, id, tags: { ...inherited, ...event.tags } }], {
      chain,
      token: deliveryText(init.host),
    })
    return id
  }
  return new CodeStep(init, send, RETRIES)
}
