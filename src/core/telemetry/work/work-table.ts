/**
 * One node's table of measurements. The node's components record their work here, and report their
 * resources and changes. Detectors, history and Prometheus read it as a {@link WorkFeed}. The
 * monitoring routes and the doctor's rules read its {@link WorkTable.recent recent rows}.
 */
import { BoundedQueue, type Cancel, type Env, type ErrorForms } from '../../base/index.ts'
import {
  type ResourceReading,
  type ServedEdge,
  WORK_KINDS,
  type WorkChange,
  type WorkInterval,
  type WorkLabels,
  type WorkRow,
} from '../../wire/index.ts'
import { errorFormsOf } from '../errors/error-forms.ts'
import { RecentErasures } from '../errors/recent-erasures.ts'
import { nodeName } from '../node-name.ts'
import { WaitSources } from '../waits/wait-sources.ts'
import { CaseSamples } from './case-samples.ts'
import { KindRows } from './kind-rows.ts'
import { LOCAL_KINDS, type LocalKind, type TableKind } from './kinds.ts'
import { type LevelReading, levelRows } from './levels.ts'
import { BusyLoop } from './loop-waits.ts'
import { WorkOrigins } from './origins.ts'
import { RecentRows } from './recent-rows.ts'
import { TraceExamples } from './trace-examples.ts'
import { WORK_INTERVAL_SECONDS, type WorkFeed } from './work-feed.ts'
import { WorkMeter, WorkSeries } from './work-meter.ts'

/** The kinds whose names often contain ids. */
const FOLDED_KINDS: ReadonlySet<TableKind> = new Set(['publication', 'lock'])
/** An interval reports this many instances of each kind of resource, the fullest first. */
const READINGS_PER_RESOURCE_MAX = 20
const CHANGES_KEPT = 200
/** An application does the other kinds of work, such as queries, also while it starts. */
const SERVED_KINDS: ReadonlySet<TableKind> = new Set(['call', 'route', 'message', 'step'])
const RECENT_KINDS = ['call', ...LOCAL_KINDS] as const

export class WorkTable implements WorkFeed {
  /** The service of the node, which labels all its rows and changes. */
  readonly service: string | undefined
  readonly origins: WorkOrigins
  readonly examples: TraceExamples
  readonly cases: CaseSamples
  readonly waits: WaitSources
  readonly busyLoop: BusyLoop
  readonly errors: ErrorForms
  readonly erasures: RecentErasures
  /** Returns the name of the node with this id. The node replaces it once it knows others. */
  nameOf: (nodeId: string) => string = (nodeId) => nodeName(undefined, nodeId)
  /** Returns who has served the HTTP requests of this process. Its meters replace this. */
  served: () => readonly ServedEdge[] = () => []
  readonly #env: Env
  readonly #nodeName: () => string
  readonly #rows = new Map<TableKind, KindRows>()
  /** They repeat the rows of their dependency, so they are reported apart. */
  readonly #statements: KindRows<'dependency'>
  /** They repeat the rows of their callees, so they are reported apart. */
  readonly #callerEnds: KindRows<'call'>
  readonly #callerEndReaders = new Set<() => readonly LevelReading[]>()
  readonly #recent = new Map<TableKind, RecentRows>()
  readonly #resourceReaders = new Set<() => readonly ResourceReading[]>()
  readonly #levelReaders = new Set<() => readonly LevelReading[]>()
  readonly #intervalObservers = new Set<(interval: WorkInterval) => void>()
  readonly #changeObservers = new Set<(change: WorkChange) => void>()
  readonly #changes = new BoundedQueue<WorkChange>(CHANGES_KEPT)
  /** The timer runs only while the intervals have an observer. */
  #cancelTimer: Cancel | undefined
  #hasServed = false

  constructor(env: Env, nodeName: () => string, service?: string) {
    this.service = service
    this.#env = env
    this.#nodeName = nodeName
    this.errors = errorFormsOf(env.log)
    for (const kind of [...WORK_KINDS, ...LOCAL_KINDS])
      this.#rows.set(kind, new KindRows(kind, this.errors, env.clock))
    this.#statements = new KindRows('dependency', this.errors)
    this.#callerEnds = new KindRows('call', this.errors)
    this.examples = new TraceExamples(env.clock, this.errors)
    this.cases = new CaseSamples(env.clock, nodeName, this.errors, service)
    this.waits = new WaitSources(env)
    this.busyLoop = new BusyLoop(env)
    this.origins = new WorkOrigins(nodeName)
    for (const kind of RECENT_KINDS)
      this.#recent.set(kind, new RecentRows(env.clock, this.#rows.get(kind) as KindRows))
    this.erasures = new RecentErasures(env.clock)
    this.erasures.onErased((erased) => {
      const parts = [...this.#rows.values(), ...this.#recent.values(), this.#statements]
      for (const part of [...parts, this.#callerEnds, this.examples, this.cases])
        part.eraseErrors(erased)
    })
  }

  /**
   * Returns the last five minutes of a kind of work. Intervals end only while they are observed.
   */
  recent(kind: 'call' | LocalKind): RecentRows {
    return this.#recent.get(kind) as RecentRows
  }

  /** Whether any call, request, message or step has ended here. */
  get hasServed(): boolean {
    this.#hasServed ||= SERVED_KINDS.values().some((kind) =>
      this.#rows
        .get(kind)
        ?.peek()
        .some(({ cell }) => cell.count > 0),
    )
    return this.#hasServed
  }

  /** Returns a meter for one row. Keep it, or use a {@link series}, if the work is frequent. */
  meter(kind: TableKind, name: string, labels: WorkLabels = {}): WorkMeter {
    return new WorkMeter(this.#rows.get(kind) as KindRows, name, labels)
  }

  /**
   * Returns a cache of meters. It folds the ids in the names of topics and locks.
   * @param common The labels that all its rows have, such as the operation.
   */
  series(kind: TableKind, common: WorkLabels = {}): WorkSeries {
    return new WorkSeries(this.#rows.get(kind) as KindRows, common, FOLDED_KINDS.has(kind))
  }

  /** Like {@link series}, for the statements of databases. */
  statementSeries(common: WorkLabels): WorkSeries {
    return new WorkSeries(this.#statements, common, false)
  }

  /** Like {@link series}, for the caller's end of calls. */
  callerEndSeries(common: WorkLabels): WorkSeries {
    return new WorkSeries(this.#callerEnds, common, false)
  }

  /** Like {@link addLevels}, for the calls whose callers are still waiting. */
  addCallerEndLevels(read: () => readonly LevelReading[]): void {
    this.#callerEndReaders.add(read)
  }

  /** Returns one bit for each second in which an operation of an interval's row has failed. */
  failedSecondsOf({ cell, kind }: WorkRow): number | undefined {
    return this.#rows.get(kind)?.failedSecondsOf(cell)
  }

  /** Returns the name of the node with this id, or that of this node. */
  nameOfNode(nodeId: string | undefined): string {
    return nodeId === undefined ? this.#nodeName() : this.nameOf(nodeId)
  }

  /** Adds a source of resource readings, which is read at the end of each interval. */
  addResources(read: () => readonly ResourceReading[]): Cancel {
    this.#resourceReaders.add(read)
    return () => void this.#resourceReaders.delete(read)
  }

  /**
   * Adds a source of levels, which is read at the end of each interval. If all nodes share the
   * subject, only one of them may report it, because the rows of all nodes are added up.
   */
  addLevels(read: () => readonly LevelReading[]): Cancel {
    this.#levelReaders.add(read)
    return () => void this.#levelReaders.delete(read)
  }

  /** Reads all bounded resources now. */
  resources(): ResourceReading[] {
    const readings = [...this.#resourceReaders].flatMap((read) => this.#guarded(read) ?? [])
    return [...Map.groupBy(readings, ({ resource }) => resource).values()].flatMap((instances) =>
      instances
        .sort((a, b) => b.used / b.limit - a.used / a.limit)
        .slice(0, READINGS_PER_RESOURCE_MAX),
    )
  }

  /**
   * Reports a change at this node, unless its labels name another.
   * @param at When it happened, in Unix seconds, if it was noticed later.
   */
  changed(what: Omit<WorkChange, 'at'>, at = this.#env.clock.wall()): void {
    const node = this.#nodeName()
    const placed = { ...what, at, labels: { node, ...what.labels } }
    // A program that connects, or a queue that an operator pauses, is no part of the node's
    // service.
    const isOfNode =
      what.labels.program === undefined && (what.kind === 'version' || !what.subjects)
    const change = isOfNode && placed.labels.node === node ? this.#withService(placed) : placed
    this.#changes.push(change)
    for (const observer of this.#changeObservers) this.#guarded(() => observer(change))
  }

  /** A new observer first receives the latest earlier changes, such as the start of the node. */
  onChange(observer: (change: WorkChange) => void): Cancel {
    for (const change of [...this.#changes]) this.#guarded(() => observer(change))
    this.#changeObservers.add(observer)
    return () => void this.#changeObservers.delete(observer)
  }

  onInterval(observer: (interval: WorkInterval) => void): Cancel {
    this.#intervalObservers.add(observer)
    if (this.#cancelTimer === undefined) this.#beginInterval(this.#env.clock.wall())
    return () => {
      this.#intervalObservers.delete(observer)
      if (this.#intervalObservers.size === 0) this.close()
    }
  }

  /**
   * Takes the rows of the running interval, which no observer will see. A stopping node uses it.
   */
  takeUnfinished(): WorkInterval {
    return {
      start: Math.floor(this.#env.clock.wall() / WORK_INTERVAL_SECONDS) * WORK_INTERVAL_SECONDS,
      seconds: WORK_INTERVAL_SECONDS,
      rows: this.#takeRows(),
      ...this.#takeStatements(),
      ...this.#takeCallerEnds([]),
      resources: [],
    }
  }

  close(): void {
    this.#cancelTimer?.()
    this.#cancelTimer = undefined
  }

  /** @param within A time within the interval, in Unix seconds. */
  #beginInterval(within: number): void {
    const start = Math.floor(within / WORK_INTERVAL_SECONDS) * WORK_INTERVAL_SECONDS
    const remainingSeconds = start + WORK_INTERVAL_SECONDS - this.#env.clock.wall()
    this.#cancelTimer = this.#env.timers.after(Math.ceil(remainingSeconds * 1000), () =>
      this.#endInterval(start),
    )
  }

  #endInterval(start: number): void {
    const now = this.#env.clock.wall()
    // A timer may fire slightly before the wall clock reaches the end of the interval.
    this.#beginInterval(now + 0.5)
    const levels = [...this.#levelReaders].flatMap((read) => this.#guarded(read) ?? [])
    const rows = [
      ...this.#takeRows(),
      ...levelRows(levels, this.#nodeName()).map((row) => this.#withService(row)),
    ]
    this.examples.usual.add(rows)
    const interval = {
      ...{ start, seconds: WORK_INTERVAL_SECONDS, rows, resources: this.resources() },
      ...this.#takeStatements(),
      ...this.#takeCallerEnds([...this.#callerEndReaders].flatMap((read) => read())),
    }
    for (const observer of this.#intervalObservers) this.#guarded(() => observer(interval))
  }

  /** Ends the interval of every kind, and returns the rows that are reported. */
  #takeRows(): WorkRow[] {
    const node = this.#nodeName()
    const take = <Kind extends TableKind>(kind: Kind) => {
      const open = this.#rows.get(kind) as KindRows<Kind>
      const recent = this.#recent.get(kind)
      const notes = recent && open.notes()
      const rows = open.take(node)
      this.#hasServed ||= SERVED_KINDS.has(kind) && rows.some(({ cell }) => cell.count > 0)
      if (notes !== undefined) recent?.add(rows, notes)
      return rows
    }
    for (const kind of LOCAL_KINDS) take(kind)
    return WORK_KINDS.flatMap(take).map((row) => this.#withService(row))
  }

  #takeStatements(): Pick<WorkInterval, 'statements'> {
    const statements = this.#statements.take(this.#nodeName()).map((row) => this.#withService(row))
    return statements.length === 0 ? {} : { statements }
  }

  #takeCallerEnds(open: readonly LevelReading[]): Pick<WorkInterval, 'callerEnds'> {
    const node = this.#nodeName()
    const callerEnds = [...this.#callerEnds.take(node), ...levelRows(open, node)]
    return callerEnds.length === 0
      ? {}
      : { callerEnds: callerEnds.map((row) => this.#withService(row)) }
  }

  #withService<T extends { readonly labels: WorkLabels }>(one: T): T {
    const { service } = this
    return service === undefined ? one : { ...one, labels: { ...one.labels, service } }
  }

  /** Keeps a faulty reader or observer from affecting the others. */
  #guarded<T>(run: () => T): T | undefined {
    try {
      return run()
    } catch (error) {
      this.#env.log.scope('server').error('a reader of the measurements failed', error)
      return undefined
    }
  }
}
