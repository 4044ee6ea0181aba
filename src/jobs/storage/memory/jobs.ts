import { JOB_ATTEMPTS_KEPT, tagsOfTerms, termsOf } from '../../wire/index.ts'
import {
  type DueJobs,
  dueAmong,
  firstParts,
  hasEnded,
  type IndexedPart,
  isFailure,
  JOB_PARTS,
  type JobChange,
  type JobFlag,
  type JobPart,
  type JobPartSize,
  type JobRow,
  type JobScan,
  type JobTable,
  type ListedFailure,
  mayEndHold,
  needsNoInput,
  type OpenPart,
  type PrunedJobs,
  type PruningLimits,
  type ScannedJob,
  type SuspendedGroup,
  scanned,
  waitOf,
} from '../job-table.ts'
import { TagIndex } from '../tag-index.ts'

interface Entry {
  row: JobRow
  readonly parts: NamedParts
  /** What the job adds to {@link QueueJobs.endedCharacters}. */
  characters: number
  /** Whether a caller has been told the result. */
  isRead: boolean
}

export interface QueueJobs {
  readonly all: Map<string, Entry>
  readonly tags: TagIndex
  /** In the order in which the jobs ended. */
  readonly ended: Set<Entry>
  /** The jobs that pruning has moved out of `ended` because of a hold. */
  readonly held: Set<Entry>
  /** The jobs that it has moved out because of `sparesFailures`. */
  readonly failed: Set<Entry>
  /** The jobs that have left `held` or `failed`. They ended before those in `ended`. */
  readonly released: Set<Entry>
  /** Jobs are released in any order. This is set until pruning has sorted them by their end. */
  hasUnsorted: boolean
  /** The size of the jobs in `ended` and `released`. */
  endedCharacters: number
}

export type JobData = Map<string, QueueJobs>

/** Limits on the total text of a queue's ended jobs. The oldest job is always dropped first. */
export interface CharacterLimits {
  readonly charactersMax: number
  /** The limit that applies instead, if it is higher, while the oldest result has not been read. */
  readonly unreadCharactersMax: number
}

/** The job table in memory. It serves both the memory storage and queues without any storage. */
export class MemoryJobs implements JobTable {
  readonly #data: JobData
  readonly #limits: CharacterLimits | undefined

  constructor(data: JobData = new Map(), limits?: CharacterLimits) {
    this.#data = data
    this.#limits = limits
  }

  readJobs(queue: string, ids: readonly string[]): JobRow[] {
    const { all } = this.#of(queue)
    return ids.flatMap((id) => all.get(id)?.row ?? [])
  }

  openJobs(queue: string): JobRow[] {
    return this.#rows(queue).filter((row) => !hasEnded(row) && row.state !== 'suspended')
  }

  dueJobs(queue: string, untilMs: number, max: number): DueJobs {
    const first: JobRow[] = []
    let next: JobRow | undefined
    for (const { row } of this.#of(queue).all.values()) {
      if (row.state !== 'suspended' || row.wakeMs === null) continue
      if (row.wakeMs <= untilMs) first.push(row)
      else if (row.wakeMs < (next?.wakeMs ?? Number.POSITIVE_INFINITY)) next = row
    }
    first.sort((a, b) => (a.wakeMs as number) - (b.wakeMs as number))
    return dueAmong(next === undefined ? first : [...first, next], untilMs, max)
  }

  /** Only a stored file can have any. */
  missedWakeUps(): ReturnType<JobTable['missedWakeUps']> {
    return { ids: [], next: null }
  }

  countSuspended(queue: string): number {
    return this.#rows(queue).filter(({ state }) => state === 'suspended').length
  }

  openParts(queue: string, part: IndexedPart): OpenPart[] {
    return [...this.#of(queue).all.values()].flatMap(({ parts, row }) => {
      const value = parts.get(part)
      const isOpen = !hasEnded(row) || row.state === 'arriving'
      return value !== undefined && isOpen ? { state: row.state, value } : []
    })
  }

  groupSuspended(queue: string, max: number): SuspendedGroup[] {
    const suspended: Entry[] = []
    for (const entry of this.#of(queue).all.values())
      if (entry.row.state === 'suspended') suspended.push(entry)
    suspended.splice(max, suspended.length - 2 * max)
    const groups = new Map<string | null, SuspendedGroup>()
    for (const { parts, row } of suspended) {
      const wait = waitOf(row, parts.get(JOB_PARTS.wait))
      const { kind, names, reason = null, sinceMs = row.sinceMs } = wait ?? {}
      const known = groups.get(reason)
      const oldest =
        known !== undefined && known.sinceMs <= sinceMs
          ? known
          : {
              id: row.id,
              sinceMs,
              waitKind: kind ?? null,
              waitNames: JSON.stringify(names) ?? null,
            }
      groups.set(reason, { ...oldest, reason, count: (known?.count ?? 0) + 1 })
    }
    return [...groups.values()]
  }

  scanJobs(queue: string, scan: JobScan): ScannedJob[] {
    const { tags } = this.#of(queue)
    const wanted = scan.idPrefix === undefined ? scan.tags : undefined
    const ids = scan.ids ?? (wanted && tags.find(termsOf(wanted)))
    return this.#scan(queue, { ...scan, ids }).map((job) => {
      const terms = tags.termsOf(job.id)
      return terms.length === 0 ? job : { ...job, tags: tagsOfTerms(terms) }
    })
  }

  #scan(queue: string, scan: JobScan): ScannedJob[] {
    const { idPrefix, ids, key, states } = scan
    if (ids !== undefined) return scanned(this.readJobs(queue, ids), scan)
    if (idPrefix !== undefined)
      return scanned(
        this.#rows(queue).filter(({ id }) => id.startsWith(idPrefix)),
        scan,
      )
    const isWanted = (row: JobRow) =>
      key === undefined ? states.includes(row.state) : row.key === key
    return scanned(this.#rows(queue).filter(isWanted), scan)
  }

  flaggedJobs(queue: string, flag: JobFlag, afterId: string, max: number): ScannedJob[] {
    return this.#rows(queue)
      .filter((row) => row[flag] && row.id > afterId)
      .sort((a, b) => (a.id < b.id ? -1 : 1))
      .slice(0, max)
  }

  jobParts(
    queue: string,
    id: string,
    prefix: string,
    afterName: string,
    charactersMax?: number,
  ): JobPart[] {
    return firstParts(this.#parts(queue, id, prefix, afterName), charactersMax)
  }

  jobPartSizes(queue: string, id: string, prefix: string): JobPartSize[] {
    return Array.from(this.#parts(queue, id, prefix), ({ name, value }) => ({
      name,
      size: value.length,
    }))
  }

  pruneJobs(queue: string, limits: PruningLimits): PrunedJobs {
    const { endedUntilMs, holdsEndedUntilMs, keptMax } = limits
    const jobs = this.#of(queue)
    const kept = () => jobs.ended.size + jobs.released.size
    let [dropped, spared] = [0, 0]
    this.#endHolds(queue, holdsEndedUntilMs)
    if (jobs.hasUnsorted) sortByEnd(jobs.released)
    jobs.hasUnsorted = false
    let isHeldAgain = false
    for (const list of [jobs.released, jobs.ended])
      for (const entry of list) {
        const { id, sinceMs } = entry.row
        const isOld = sinceMs <= endedUntilMs
        if (!isOld && kept() <= keptMax && this.#hasRoomFor(entry, jobs)) break
        if (limits.skippedIds?.includes(id)) continue
        const aside = placeAside(jobs, entry, limits)
        if (aside !== undefined) {
          list.delete(entry)
          aside.add(entry)
          isHeldAgain ||= list === jobs.released && aside === jobs.held
          uncount(jobs, entry)
          spared++
        } else {
          dropped += Number(!isOld)
          this.#setRow(queue, id, null)
        }
      }
    if (isHeldAgain) sortByEnd(jobs.held)
    return { kept: kept(), spared, dropped, isMore: false }
  }

  #endHolds(queue: string, endedUntilMs: number): void {
    for (const { row } of this.#of(queue).held) {
      if (row.sinceMs > endedUntilMs) break
      this.#setRow(queue, row.id, row)
    }
  }

  countSetAside(queue: string): number {
    const { failed, held } = this.#of(queue)
    return failed.size + held.size
  }

  listFailures(queue: string): ListedFailure[] {
    const { ended, failed, held, released } = this.#of(queue)
    return [...failed, ...held, ...released, ...ended]
      .filter(({ row }) => isFailure(row.state))
      .map((entry) => ({
        id: entry.row.id,
        sinceMs: entry.row.sinceMs,
        hasHold: hasHold(entry),
        characters: charactersOf(entry),
      }))
      .sort((a, b) => b.sinceMs - a.sinceMs)
  }

  /** Notes that a caller has got the job's result, which may then be dropped sooner. */
  noteRead(queue: string, id: string): void {
    const entry = this.#of(queue).all.get(id)
    if (entry !== undefined) entry.isRead = true
  }

  change(queue: string, change: JobChange): void {
    if (change[0] === 'job') this.#setRow(queue, change[1], change[3])
    else if (change[4] !== 'existing' || this.#of(queue).all.get(change[1])?.parts.has(change[2]))
      this.#setPart(queue, change[1], change[2], change[3])
  }

  drop(queue: string): void {
    this.#data.delete(queue)
  }

  #hasRoomFor({ isRead, row }: Entry, { endedCharacters }: QueueJobs): boolean {
    if (this.#limits === undefined || endedCharacters <= this.#limits.charactersMax) return true
    const isUnread = row.state === 'completed' && !isRead
    return isUnread && endedCharacters <= this.#limits.unreadCharactersMax
  }

  #setRow(queue: string, id: string, row: JobRow | null): void {
    const jobs = this.#of(queue)
    const known = jobs.all.get(id)
    // A job that keeps its outcome also keeps its place in the order of pruning.
    const keepsPlace = row !== null && hasEnded(row) && row.sinceMs === known?.row.sinceMs
    if (known !== undefined) {
      uncount(jobs, known)
      takeBack(jobs, known)
      if (!keepsPlace && !jobs.ended.delete(known)) jobs.released.delete(known)
    }
    if (row === null) {
      jobs.tags.delete(id)
      return void jobs.all.delete(id)
    }
    const entry = known ?? { row, parts: new NamedParts(), characters: 0, isRead: false }
    entry.row = { ...row, submittedMs: Math.min(row.submittedMs, entry.row.submittedMs) }
    jobs.all.set(id, entry)
    if (!hasEnded(row)) return
    if (needsNoInput(row)) dropInput(entry)
    entry.characters = charactersOf(entry)
    jobs.endedCharacters += entry.characters
    if (!jobs.released.has(entry)) jobs.ended.add(entry)
  }

  #setPart(queue: string, id: string, name: string, value: string | null): void {
    const jobs = this.#of(queue)
    const entry = jobs.all.get(id)
    if (entry === undefined) return
    const { parts } = entry
    // Pruning sets the job aside again if it has another hold.
    if (mayEndHold(name, value) && jobs.held.has(entry)) this.#setRow(queue, id, entry.row)
    if (value === null) parts.delete(name)
    else parts.set(name, value)
    if (name.startsWith(JOB_PARTS.tag)) {
      const term = name.slice(JOB_PARTS.tag.length)
      const others = jobs.tags.termsOf(id).filter((one) => one !== term)
      jobs.tags.set(id, value === null ? others : [...others, term])
    }
    if (parts.size <= JOB_ATTEMPTS_KEPT || !name.startsWith(JOB_PARTS.attempt)) return
    for (const old of [...parts.find(JOB_PARTS.attempt)].slice(0, -JOB_ATTEMPTS_KEPT))
      parts.delete(old.name)
  }

  #parts(queue: string, id: string, prefix: string, afterName = ''): Iterable<JobPart> {
    return this.#of(queue).all.get(id)?.parts.find(prefix, afterName) ?? []
  }

  #rows(queue: string): JobRow[] {
    return Array.from(this.#of(queue).all.values(), ({ row }) => row)
  }

  #of(queue: string): QueueJobs {
    const jobs = this.#data.get(queue) ?? {
      all: new Map(),
      tags: new TagIndex(),
      ended: new Set(),
      held: new Set(),
      failed: new Set(),
      released: new Set(),
      hasUnsorted: false,
      endedCharacters: 0,
    }
    this.#data.set(queue, jobs)
    return jobs
  }
}

/** Returns where a job beyond the limits is set aside, or undefined if it is deleted. */
function placeAside(jobs: QueueJobs, entry: Entry, limits: PruningLimits): Set<Entry> | undefined {
  if (limits.sparesFailures && isFailure(entry.row.state)) return jobs.failed
  return entry.row.sinceMs > limits.holdsEndedUntilMs && hasHold(entry) ? jobs.held : undefined
}

function takeBack(jobs: QueueJobs, entry: Entry): void {
  if (!jobs.held.delete(entry) && !jobs.failed.delete(entry)) return
  jobs.released.add(entry)
  jobs.hasUnsorted = true
}

function sortByEnd(list: Set<Entry>): void {
  const sorted = [...list].sort((a, b) => a.row.sinceMs - b.row.sinceMs)
  list.clear()
  for (const entry of sorted) list.add(entry)
}

function charactersOf({ parts, row }: Entry): number {
  const texts = [row.error ?? '', row.result ?? '', ...row.progress, ...parts.values()]
  return texts.reduce((sum, text) => sum + text.length, 0)
}

function uncount(jobs: QueueJobs, entry: Entry): void {
  jobs.endedCharacters -= entry.characters
  entry.characters = 0
}

function dropInput({ parts }: Entry): void {
  for (const name of parts.keys()) if (name.startsWith(JOB_PARTS.input)) parts.delete(name)
}

function hasHold({ parts }: Entry): boolean {
  for (const [name, value] of parts)
    if (name.startsWith(JOB_PARTS.hold) && !parts.has(value)) return true
  return false
}

/** The parts of one job. A long run has thousands, so they are found without a scan. */
class NamedParts extends Map<string, string> {
  /** The names in their order. Most jobs are never searched, so the first search creates it. */
  #sorted: string[] | undefined

  override set(name: string, value: string): this {
    if (!this.has(name)) this.#sorted?.splice(placeIn(this.#sorted, name), 0, name)
    return super.set(name, value)
  }

  override delete(name: string): boolean {
    if (this.has(name)) this.#sorted?.splice(placeIn(this.#sorted, name), 1)
    return super.delete(name)
  }

  /** Yields the parts whose names start with `prefix` and sort after `afterName`, in that order. */
  *find(prefix: string, afterName = ''): Generator<JobPart> {
    this.#sorted ??= [...this.keys()].sort()
    const names = this.#sorted
    let at = placeIn(names, afterName > prefix ? afterName : prefix)
    for (let name = names[at]; name?.startsWith(prefix); name = names[++at])
      if (name !== afterName) yield { name, value: this.get(name) as string }
  }
}

/** Returns the number of names that sort before this one. */
function placeIn(names: readonly string[], name: string): number {
  let [low, high] = [0, names.length]
  while (low < high) {
    const middle = (low + high) >>> 1
    if ((names[middle] as string) < name) low = middle + 1
    else high = middle
  }
  return low
}
