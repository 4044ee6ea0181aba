/**
 * Finds what a reader wants investigated, and gives the investigation the fabric's measurements.
 */

import type { Catalog } from '../../../cluster/fabric/index.ts'
import { callerLabel, identityOf } from '../../../core/base/index.ts'
import { nearestName } from '../../../core/telemetry/index.ts'
import {
  type Gaps,
  type Investigation,
  type Problem,
  type WorkSubject,
  workflowOfQueue,
  workflowQueue,
} from '../../../core/wire/index.ts'
import {
  type InvestigationSources,
  Investigator,
  type QueuedJob,
} from '../../../observe/diagnosis/index.ts'
import {
  type InvestigationQuestion,
  type InvestigationViews,
  type JobViews,
  type ProblemViews,
  type ProfileViews,
  type ReaderRights,
  RequestRefusal,
  type TimeRange,
  type WorkViews,
} from '../../../observe/http-api/index.ts'
import type { ClusterWaits } from '../waits/cluster-waits.ts'
import { openWork, withWaits } from '../waits/wait-views.ts'
import { joinGaps } from '../work/gap-list.ts'
import { resolutionAt } from '../work/work-history.ts'
import { checkRelease, type ReleaseDeps } from './fabric-releases.ts'

export interface InvestigationDeps extends ReleaseDeps {
  readonly jobs: JobViews
  readonly problems: Pick<ProblemViews, 'find' | 'present' | 'refresh'>
  readonly profiles: ProfileViews
  readonly waits: Pick<ClusterWaits, 'look'>
  /** Returns the queues of the fabric, those of this node's cluster first. */
  queues(): readonly { readonly cluster: string; readonly name: string }[]
  hasLeft(node: string): boolean
}

/** A name is looked for in the last hour, and then in all of the history. */
const NAMED_SECONDS = [3_600, 30 * 86_400]
const SEARCHED_WORKFLOWS_MAX = 50
const WITHHELD = 'Payloads, results, progress and whole errors are shown only to operators.'

export function investigationViews(deps: InvestigationDeps): InvestigationViews {
  return {
    async investigate(question, rights) {
      const sources = new FabricReadings(deps, rights)
      const found = await investigate(deps, question, sources)
      return withWaits(deps.waits, { ...found, ...sources.gaps })
    },
    openWork: (filter) => openWork(deps.waits, filter),
    checkRelease(question, rights) {
      deps.problems.refresh()
      return checkRelease(deps, question, new Investigator(new FabricReadings(deps, rights)))
    },
  }
}

/** Lists each queue once for each cluster, and those of the node's own cluster first. */
export function queuesOf(
  catalog: Pick<Catalog, 'list'>,
  ownCluster: string,
): { cluster: string; name: string }[] {
  const all = catalog
    .list('queues')
    .map((one) => ({ cluster: one.cluster_id, name: one.queue_name }))
  return [...new Map(all.map((one) => [JSON.stringify(one), one])).values()].sort(
    (a, b) => Number(b.cluster === ownCluster) - Number(a.cluster === ownCluster),
  )
}

async function investigate(
  deps: InvestigationDeps,
  { id, kind, name, problem: problemId, service, since }: InvestigationQuestion,
  sources: FabricReadings,
): Promise<Investigation> {
  const { problems } = deps
  const investigator = new Investigator(sources)
  const ofJob = (queued: QueuedJob) => investigator.ofRun(subjectOfQueue(queued.queue), queued)
  problems.refresh()
  if (name === undefined) return investigator.ofProblem(askedProblem(deps, problemId))
  if (id !== undefined) return ofJob(await sources.namedJob(kind, name, id))
  const isBare = kind === undefined && since === undefined
  const problem = isBare ? problems.find(name) : undefined
  if (problem !== undefined) return investigator.ofProblem(problem)
  const names = new Set<string>()
  for (const seconds of NAMED_SECONDS) {
    const range = { since: deps.now() - seconds, until: deps.now() }
    const { work } = await deps.work.summaries({ kind, service, all: true, routes: true }, range)
    for (const one of work) names.add(one.name)
    const only = kindOf(name, work)
    if (only !== undefined) return investigator.ofWork(subjectAmong(work, only, name), since)
    const run = isBare ? await sources.anyRun(name) : undefined
    if (run !== undefined) return ofJob(run)
  }
  throw notFound(isBare ? 'problem, run or measured work' : 'measured work', name, [...names])
}

/** Without an id, it returns the first problem, if there is one. */
function askedProblem(
  { problems }: InvestigationDeps,
  id: string | undefined,
): Problem | undefined {
  const problem = id === undefined ? problems.present()[0] : problems.find(id)
  if (id === undefined || problem !== undefined) return problem
  throw new RequestRefusal(404, `there was no problem '${id}' in the last 30 days`)
}

function notFound(what: string, name: string, known: readonly string[]): RequestRefusal {
  const nearest = nearestName(name, known)
  const advice = nearest ? `Did you mean '${nearest}'?` : 'mpreg work list shows what is measured'
  return new RequestRefusal(404, `there is no ${what} named '${name}'. ${advice}`)
}

/** @throws {RequestRefusal} If work of several kinds has the name. */
function kindOf(name: string, work: readonly WorkSubject[]): WorkSubject['kind'] | undefined {
  const kinds = [...new Set(work.filter((one) => one.name === name).map((one) => one.kind))]
  // A connection has the name of its application, which often names a function or a queue too.
  const [only, ...others] = kinds.length > 1 ? kinds.filter((one) => one !== 'connection') : kinds
  if (others.length === 0) return only
  throw new RequestRefusal(400, `'${name}' is ambiguous: give its kind, ${kinds.join(' or ')}`)
}

/** @throws {RequestRefusal} If several services have a route of that name. */
function subjectAmong(
  work: readonly WorkSubject[],
  kind: WorkSubject['kind'],
  name: string,
): WorkSubject {
  const named = work.filter((one) => one.kind === kind && one.name === name)
  const services = [...new Set(named.flatMap(({ service }) => service ?? []))].sort()
  if (services.length <= 1) return identityOf({ kind, name, service: services[0] })
  throw new RequestRefusal(
    400,
    `'${name}' is ambiguous: give its service, ${services.join(' or ')}`,
  )
}

function subjectOfQueue(queue: string): WorkSubject {
  const workflow = workflowOfQueue(queue)
  return workflow === undefined ? { kind: 'message', name: queue } : { kind: 'run', name: workflow }
}

class FabricReadings implements InvestigationSources {
  readonly mayReadChanges: boolean
  /** What the readings so far have lacked. */
  gaps: Gaps = {}
  readonly #deps: InvestigationDeps
  readonly #rights: ReaderRights
  #coverage = { asked: 0, answered: 0 }

  constructor(deps: InvestigationDeps, rights: ReaderRights) {
    this.mayReadChanges = rights.changes
    this.#deps = deps
    this.#rights = rights
  }

  now(): number {
    return this.#deps.now()
  }

  resolutionAt(time: number): number {
    return resolutionAt(this.now() - time)
  }

  coverage() {
    return this.#coverage
  }

  hasLeft(node: string): boolean {
    return this.#deps.hasLeft(node)
  }

  async rows(range: TimeRange) {
    const labels = ['caller', 'program', 'reason', 'service', 'via'] as const
    return this.#counted(await this.#deps.work.rows({ callerEnds: true }, range, labels))
  }

  async placedRows(range: TimeRange, subjects: readonly WorkSubject[]) {
    const labels = ['service', 'node', 'release', 'version', 'program', 'caller', 'entry'] as const
    const filters = [{ kind: 'resource' } as const, ...subjects.filter(isNoResource)]
    const all = await Promise.all(
      filters.map(async ({ kind, name, service }: Partial<WorkSubject>) =>
        this.#counted(await this.#deps.work.rows({ kind, name, service }, range, labels)),
      ),
    )
    return { rows: all.flatMap(({ rows }) => rows), seconds: all[0]?.seconds ?? 0 }
  }

  async steps(subject: WorkSubject, range: TimeRange) {
    const { step, steps, until } = this.#counted(
      await this.#deps.work.stepsByReason(subject, range),
    )
    const byStart = new Map(steps)
    const worked = steps.filter(([, rows]) => rows.some(({ cell }) => cell.count || cell.level))
    const first = Math.min(...worked.map(([start]) => start)) + step
    const length = Math.max(0, Math.floor((until - first) / step))
    return Array.from({ length }, (_, index) => {
      const start = first + index * step
      const rows = (byStart.get(start) ?? []).map((row) => ({
        ...row,
        name: subject.name,
        labels: {
          ...row.labels,
          service: subject.service,
          ...(row.name !== '' && { reason: row.name }),
        },
      }))
      return { start, seconds: step, rows }
    })
  }

  async changes(range: TimeRange) {
    return this.#counted(await this.#deps.work.changes(range, this.mayReadChanges)).changes
  }

  cases(
    { kind, name, service }: WorkSubject,
    range: TimeRange,
    symptom: 'failed' | 'slow',
    refusedWith?: string,
  ) {
    const work: WorkViews = this.#deps.work
    // Attributes are what the application has chosen to show, and a profile also names its code.
    const mayRead = this.#rights.payloads || this.#rights.profiles
    return work.cases({ kind, name, service }, range, mayRead, symptom, refusedWith)
  }

  problems(): readonly Problem[] {
    return this.#deps.problems.present()
  }

  problemOf(subject: WorkSubject): Problem | undefined {
    const isAbout = ({ work }: Problem['consequences'][0]) =>
      work !== undefined && callerLabel(work) === callerLabel(subject)
    const present = this.#deps.problems.present()
    return present.find(isAbout) ?? present.find(({ consequences }) => consequences.some(isAbout))
  }

  async profiledCode({ profile: id }: Problem): Promise<Investigation['code']> {
    const profile = id && this.#rights.profiles ? await this.#deps.profiles.find(id) : undefined
    const [hotspot] = profile?.kind === 'cpu' ? profile.hotspots : []
    if (profile === undefined || hotspot === undefined) return null
    const share = Math.min(1, hotspot.value / 1000 / profile.seconds)
    return {
      profile: profile.id,
      node: profile.node,
      name: hotspot.name,
      place: hotspot.place,
      share,
    }
  }

  job(queue: string, id: string): Promise<QueuedJob | undefined> {
    return unlessRefused(this.namedJob('message', queue, id))
  }

  async longestWaiting(queue: string, reason: string): Promise<QueuedJob | undefined> {
    const address = this.#deps.queues().find(({ name }) => name === queue)
    const counts = address && (await unlessRefused(this.#deps.jobs.counts(address)))
    const id = counts?.waits.find((wait) => wait.reason === reason)?.job_id
    return id ? this.job(queue, id) : undefined
  }

  /** Rejects with `RequestRefusal` if no such queue has the job. */
  async namedJob(kind: string | undefined, name: string, id: string): Promise<QueuedJob> {
    const names = [kind !== 'message' && workflowQueue(name), kind !== 'run' && name]
    const withheld = this.#rights.payloads ? null : WITHHELD
    let refusal = new RequestRefusal(404, `there is no workflow or queue named '${name}'`)
    for (const address of this.#deps.queues().filter((one) => names.includes(one.name))) {
      try {
        const job = await this.#deps.jobs.detail(address, id, withheld)
        return { cluster: address.cluster, queue: address.name, job }
      } catch (error) {
        if (!(error instanceof RequestRefusal)) throw error
        refusal = error
      }
    }
    throw refusal
  }

  /** Rejects with `RequestRefusal` if several workflows have a run with this id. */
  async anyRun(id: string): Promise<QueuedJob | undefined> {
    const queues = [...new Set(this.#deps.queues().map(({ name }) => name))]
      .filter((name) => workflowOfQueue(name) !== undefined)
      .slice(0, SEARCHED_WORKFLOWS_MAX)
    const found = (await Promise.all(queues.map((queue) => this.job(queue, id)))).flatMap(
      (one) => one ?? [],
    )
    if (found.length <= 1) return found[0]
    const workflows = found.map(({ queue }) => workflowOfQueue(queue)).join(' or ')
    throw new RequestRefusal(400, `several workflows have a run '${id}': name ${workflows} first`)
  }

  #counted<T extends Gaps & { readonly asked: number; readonly answered: number }>(answer: T): T {
    const { answered, asked } = answer
    this.gaps = joinGaps(this.gaps, answer)
    if (asked - answered >= this.#coverage.asked - this.#coverage.answered)
      this.#coverage = { asked, answered }
    return answer
  }
}

function isNoResource({ kind }: WorkSubject): boolean {
  return kind !== 'resource'
}

async function unlessRefused<T>(answer: Promise<T>): Promise<T | undefined> {
  try {
    return await answer
  } catch (error) {
    if (error instanceof RequestRefusal) return undefined
    throw error
  }
}
