/** Replays the open runs of some workflows, and their latest finished ones, on new code. */
import { mapConcurrently } from '../../core/base/index.ts'
import { workflowQueue } from '../../core/wire/index.ts'
import type { JobPage, JobQuery } from '../wire/index.ts'
import { WorkflowNotFoundError } from '../workflows/workflow-errors.ts'
import { ofWorkflow } from '../workflows/workflows.ts'
import { type FindingGroup, FindingGroups } from './finding-groups.ts'
import { PATIENCE_MS, replayRun, STUCK } from './replay-run.ts'
import { exportRun, hasInput, isOpen, type RunSource } from './run-export.ts'
import type { WorkflowCode } from './workflow-code.ts'

export type { FindingGroup }

export interface DeployCheck {
  /** It is false if a group is more than a warning, or if a workflow with open runs is lacking. */
  readonly isSafe: boolean
  readonly workflows: readonly CheckedWorkflow[]
  readonly groups: readonly FindingGroup[]
  /** The workflows that have open runs, and that the code does not define. */
  readonly undefinedWorkflows: readonly string[]
}

interface CheckedWorkflow {
  readonly name: string
  /** It is false if no worker has defined the workflow yet. */
  readonly isDeployed: boolean
  readonly openRuns: number
  readonly finishedRuns: number
  /** The completed runs that could not be replayed, because they have not kept their input. */
  readonly skippedRuns: number
}

export interface CheckOptions {
  readonly workflows: readonly string[]
  /**
   * The names of the workflows that exist, if the caller wants to know which ones the code lacks.
   */
  readonly deployed?: readonly string[] | undefined
  /** The number of completed runs, and also of failed and of cancelled ones. */
  readonly finished: number
}

const PAGE_SIZE = 200
/** This bounds the memory, because each run is held only while it is replayed. */
const RUNS_AT_ONCE = 8
/** Once one run has been found stuck, the others get only this long. */
const SHORT_PATIENCE_MS = 100

export async function checkDeploy(
  source: RunSource,
  code: WorkflowCode,
  { deployed = [], finished, workflows: names }: CheckOptions,
): Promise<DeployCheck> {
  const workflows: CheckedWorkflow[] = []
  const groups: FindingGroup[] = []
  for (const name of names) {
    const check = new WorkflowCheck(source, code, name)
    workflows.push(await check.run(finished))
    groups.push(...check.groups.list())
  }
  const undefinedWorkflows: string[] = []
  for (const name of deployed.filter((one) => !code.names.includes(one)))
    if ((await listRuns(source, name, { open: true, limit: 1 })).jobs.length > 0)
      undefinedWorkflows.push(name)
  const isSafe = undefinedWorkflows.length === 0 && groups.every(({ isWarning }) => isWarning)
  return { isSafe, workflows, groups, undefinedWorkflows }
}

async function listRuns(source: RunSource, workflow: string, query: JobQuery): Promise<JobPage> {
  const kwargs = { queue_name: workflowQueue(workflow), query }
  return (await source.callWith({ kwargs }, 'queue_job_list')) as JobPage
}

class WorkflowCheck {
  readonly #source: RunSource
  readonly #code: WorkflowCode
  readonly #name: string
  readonly #counts = { openRuns: 0, finishedRuns: 0, skippedRuns: 0 }
  #patienceMs = PATIENCE_MS
  readonly groups: FindingGroups

  constructor(source: RunSource, code: WorkflowCode, name: string) {
    this.#source = source
    this.#code = code
    this.#name = name
    this.groups = new FindingGroups(name)
  }

  async run(finished: number): Promise<CheckedWorkflow> {
    const name = this.#name
    try {
      await ofWorkflow(name, this.#list({ limit: 1 }))
    } catch (error) {
      if (!(error instanceof WorkflowNotFoundError)) throw error
      return { name, isDeployed: false, ...this.#counts }
    }
    for (const state of ['completed', 'failed', 'cancelled'] as const)
      await this.#replayAll({ state }, finished)
    await this.#replayAll({ open: true }, Number.POSITIVE_INFINITY)
    return { name, isDeployed: true, ...this.#counts }
  }

  async #replayAll(query: JobQuery, max: number): Promise<void> {
    let cursor: string | null | undefined
    for (let left = max; left > 0 && cursor !== null;) {
      const page = await this.#list({ ...query, limit: Math.min(left, PAGE_SIZE), cursor })
      await mapConcurrently(page.jobs, RUNS_AT_ONCE, ({ job_id }) => this.#replay(job_id))
      left -= page.jobs.length
      cursor = page.cursor
    }
  }

  #list(query: JobQuery): Promise<JobPage> {
    return listRuns(this.#source, this.#name, query)
  }

  async #replay(id: string): Promise<void> {
    const run = await exportRun(this.#source, this.#name, id)
    // A run that has ended without a step has nothing that new code could differ from.
    if (run === undefined || (!isOpen(run) && run.records.length === 0)) return
    if (!hasInput(run)) return void this.#counts.skippedRuns++
    const replayed = await replayRun(run, this.#code.workflowOf(run), this.#patienceMs)
    if (replayed.findings.some(({ isCertain, subject }) => isCertain && subject === STUCK))
      this.#patienceMs = SHORT_PATIENCE_MS
    this.#counts[isOpen(run) ? 'openRuns' : 'finishedRuns']++
    this.groups.add(run, replayed)
  }
}
