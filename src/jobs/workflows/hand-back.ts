/**
 * Leaves a run to another worker. The run is suspended for a moment, so this uses none of its
 * deliveries, and the next one does not count as following a crash.
 */
import type { HandBack } from './execution-state.ts'
import type { RunDeps } from './open-step.ts'
import type { RunStore } from './run-store.ts'

/**
 * Any worker may get the run next, so it comes back often while both versions are likely to run.
 */
const PAUSE_SECONDS = { min: 0.05, max: 30 }
/** The pause is this share of the time for which the run has been waiting. */
const PAUSE_SHARE = 0.25

export async function handBack(
  deps: RunDeps,
  store: RunStore,
  { handBack: why }: HandBack,
): Promise<void> {
  if (why === 'stopping') {
    store.note('interrupted')
    return store.handBack(0)
  }
  const { change, kind, reason } = why
  const since = store.history.handedBackAt ?? store.note('unfit').record.at
  if (kind === 'certain')
    deps.adviseOnce('code does not fit', { run: store.message.messageId, change, reason })
  const { max, min } = PAUSE_SECONDS
  const longest = Math.min(max, Math.max(min, PAUSE_SHARE * (store.now() - since)))
  const wakeAt = store.now() + longest * (1 - deps.env.random.next() / 4)
  await store.handBack(wakeAt, { kind: 'code', names: [change], since, signals: [] })
}
