/**
 * Asks a chat from a workflow. An approval can stay open for days, and a run cannot be suspended
 * inside a step. So each try is a step of its own, and the run sleeps between them.
 */
import type { UIMessage } from 'ai'
import { InvalidOptionError } from '../../core/wire/index.ts'
import type { ChatWorker } from './chat-api.ts'
import type { ChatService } from './chat-service.ts'

/** With these pauses, the 10,000 steps of a run last for about 200 days. */
const PAUSES = { firstMs: 1_000, growth: 1.2, maxMs: 3_600_000 }

export async function askInRun(
  service: ChatService,
  ...[run, name, question, options]: Parameters<ChatWorker['askInRun']>
): Promise<UIMessage> {
  if (typeof run?.step !== 'function' || typeof name !== 'string')
    throw new InvalidOptionError(
      "askInRun needs a run and the name of a step, as in askInRun(run, 'draft', question)",
    )
  const copy = { ...question }
  for (let waits = 0; ; waits++) {
    const answer = await run.step(
      waits === 0 ? name : `${name}-again-${waits}`,
      ({ idempotencyKey, signal }) =>
        service.tryToAsk({
          ...copy,
          idempotencyKey: copy.idempotencyKey ?? idempotencyKey,
          signal,
        }),
      options,
    )
    if (answer !== 'approval is open') return answer as UIMessage
    const pauseMs = Math.min(PAUSES.firstMs * PAUSES.growth ** waits, PAUSES.maxMs)
    await run.sleep(`${name}-approval-${waits + 1}`, Math.round(pauseMs))
  }
}
