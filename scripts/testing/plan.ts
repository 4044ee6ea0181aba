/** Applies the shard and the results of earlier runs to the stages of a command. */
import type { Command } from './command-line.ts'
import type { Journal, Result, Task } from './journal.ts'
import type { RecordedTimes } from './recorded-times.ts'
import { namesOfShard } from './shards.ts'
import type { Item, Stage } from './stages.ts'

export type PlannedStage = Stage<Item & Task>

export interface Plan {
  readonly stages: readonly PlannedStage[]
  /** The earlier results that a resumed run keeps. */
  readonly kept: readonly Result[]
}

export function planRun(
  stages: readonly PlannedStage[],
  { isOnlyFailed, resumes, shard }: Pick<Command, 'isOnlyFailed' | 'resumes' | 'shard'>,
  { journal, times }: { readonly journal: Journal; readonly times: RecordedTimes },
): Plan {
  const kept: Result[] = []
  const first: PlannedStage[] = []
  const later: PlannedStage[] = []
  for (const stage of stages) {
    const names = stage.items.map(({ name }) => name)
    const own = new Set(shard === undefined ? names : namesOfShard(names, times, shard))
    const failed: (Item & Task)[] = []
    const others: (Item & Task)[] = []
    for (const task of stage.items.filter(({ name }) => own.has(name))) {
      const pass = resumes ? journal.passOf(task) : undefined
      if (journal.hasFailed(task)) failed.push(task)
      else if (isOnlyFailed) continue
      else if (pass === undefined) others.push(task)
      else kept.push(pass)
    }
    if (stage.isGate) first.push({ ...stage, items: [...failed, ...others] })
    else {
      first.push({ ...stage, title: `${stage.title} that failed before`, items: failed })
      later.push({ ...stage, items: others })
    }
  }
  return { stages: [...first, ...later].filter(({ items }) => items.length > 0), kept }
}
