/** The doctor's rules for runs that wait for something which only a deploy can bring. */

import type { Clock } from '../../../core/base/index.ts'
import {
  duration,
  type Examination,
  type FactsOf,
  factsOf,
  faults,
  rule,
  shellCommand,
  subjects,
} from '../../../core/telemetry/index.ts'
import { jobWaitReason, workflowQueue } from '../../../core/wire/index.ts'
import { isActive, type OpenWait } from '../front/counts/open-work.ts'
import { lackIn } from '../front/jobs/run-waits.ts'

const { listOf, number, optional, record, text, time } = factsOf

const blocked = record({
  workflow: text,
  /** What the runs wait for, as in their `reason` label. */
  reason: text,
  /** The change or the queue that is lacking. */
  lack: record({ kind: text, name: text }),
  count: number,
  since: time,
  /** The run that has waited longest. */
  run: text,
})
type Blocked = FactsOf<typeof blocked>

export const blockedRunFacts = { blocked_runs: optional(listOf(blocked)) }

export interface BlockedRunFacts {
  readonly blocked_runs?: readonly Blocked[]
}

/** A shorter wait is an ordinary part of a deploy. */
const REPORTED_AFTER_MS = 15_000
/**
 * A finding is kept over a few looks, because the runs are on a worker now and then, and because
 * another replica may take over the looking.
 */
const KEPT_MS = 25_000

/** Collects the facts for these rules from the looks at open work, which happen anyway. */
export class BlockedRuns {
  readonly #clock: Clock
  readonly #found = new Map<string, { readonly runs: Blocked; readonly atMs: number }>()

  constructor(clock: Clock) {
    this.#clock = clock
  }

  note(workflow: string, waits: readonly OpenWait[]): void {
    this.#forgetOld()
    // If no run is on a worker, then those that no longer wait have ended or moved on.
    if (!waits.some(({ reason }) => isActive(reason)))
      for (const [key, { runs }] of this.#found)
        if (runs.workflow === workflow && !waits.some(({ reason }) => reason === runs.reason))
          this.#found.delete(key)
    for (const { count, id: run = '', oldestMs = 0, reason, wait } of waits) {
      const lack = lackIn(wait)
      if (oldestMs < REPORTED_AFTER_MS || lack === undefined) continue
      const since = this.#clock.wall() - oldestMs / 1000
      const runs = { workflow, reason, lack, count, run, since }
      this.#found.set(`${workflow} ${reason}`, { runs, atMs: this.#clock.monotonic() })
    }
  }

  facts(): BlockedRunFacts {
    this.#forgetOld()
    const all = [...this.#found.values()].map(({ runs }) => runs)
    return all.length === 0 ? {} : { blocked_runs: all }
  }

  #forgetOld(): void {
    for (const [key, { atMs }] of this.#found)
      if (this.#clock.monotonic() - atMs > KEPT_MS) this.#found.delete(key)
  }
}

function ruleFor(
  kind: 'code' | 'queue',
  code: string,
  remedy: (name: string, cancel: string) => string,
) {
  return rule({
    code,
    find: (exam: Examination<BlockedRunFacts>) =>
      exam.nodes.flatMap((by) =>
        (by.blocked_runs ?? []).flatMap((runs) =>
          runs.lack.kind === kind ? { ...runs, by, name: runs.lack.name } : [],
        ),
      ),
    severity: 'warning',
    node: ({ by }) => by.node_id,
    place: ({ by }) => by.cluster_id,
    subject: ({ name, workflow }) => `${workflow}/${name}`,
    subjects: ({ by, workflow }) => [subjects.queue(by.cluster_id, workflowQueue(workflow))],
    since: ({ since }) => since,
    summary: ({ count, reason, workflow }) =>
      `${count === 1 ? '1 run' : `${count} runs`} of workflow '${workflow}' ${count === 1 ? 'waits' : 'wait'} for ${reason}.`,
    evidence: ({ by, run, since }) => [
      `run ${run} has waited for ${duration(by.wall_clock - since)}`,
    ],
    remedy: (runs) => remedy(runs.name, commandFor('cancel', runs)),
    command: (runs) => commandFor('show', runs),
    explainsCases: ({ count }) => ({ open: count }),
    causes: ({ reason, workflow }) => [
      faults.awaited(reason),
      faults.awaited(jobWaitReason(workflowQueue(workflow))),
    ],
  })
}

function commandFor(verb: string, { run, workflow }: Blocked): string {
  return shellCommand(shellCommand(`mpreg workflow ${verb}`, workflow), run)
}

export const blockedRunRules = [
  ruleFor(
    'code',
    'runs_need_other_code',
    (change, cancel) =>
      `Deploy the code that has stored the steps of these runs again. After a rollback, that is the code that calls run.patched('${change}'). If you have inserted a step directly before that call, put the step behind a run.patched of its own. To end a run without its cleanup, run ${cancel} --force`,
  ),
  ruleFor(
    'queue',
    'runs_need_queue',
    (queue) =>
      `Start the service that declares queue '${queue}'. If the name in run.job is wrong, correct it and rename the step.`,
  ),
]
