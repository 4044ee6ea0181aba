/**
 * Reports what changes at a node: its start, its release, the versions of its functions, its
 * settings, and what operators do.
 */
import { type Cancel, counted } from '../../../core/base/index.ts'
import { DEFAULT_VERSION, type RegisteredFunction } from '../../../core/rpc/index.ts'
import type { KeyValueStore, Promised } from '../../../core/storage/index.ts'
import type { AuditRecord, Subject, WorkSubject } from '../../../core/wire/index.ts'
import type { Audit } from '../../../observe/audit/index.ts'
import { auditSystem } from '../../../observe/audit/system.ts'
import type { NodeHost, SettingsInForce } from '../../host/index.ts'
import { type ChosenSettings, chosenSettings, settingDifferences } from './chosen-settings.ts'

/** What a node stores of a run, so that the next run can tell what has changed. */
interface StoredRun {
  readonly release: string | null
  /** The functions with an explicit version, as `NAME VERSION`. */
  readonly versions: readonly string[]
  readonly settings: ChosenSettings
}

const NAMESPACE = 'last-run'
const KEY = 'run'
/** Functions that are registered within this time form one change. */
const GATHER_MS = 200
const SUBJECTS_MAX = 100
const CHANGES_AT_ONCE_MAX = 10
/** Actions on these things change what operators are told, but no work. */
const NO_EFFECT = /^(?:alert|problem|silence)\.|\.(?:un)?silence$/
const LOG_ACTION = /^log\.|^node\.(?:restore-)?log$/

export class ChangeSources {
  readonly #host: NodeHost
  readonly #settings: SettingsInForce
  readonly #nameOf: (nodeId: string) => string
  #chosen: ChosenSettings
  #previous: ChosenSettings | undefined
  /** The functions whose registration or removal has not been reported yet. */
  #gathered: Record<'started' | 'was removed', RegisteredFunction[]> | undefined
  #cancelGathering: Cancel | undefined
  #keys: Promised<KeyValueStore> | undefined
  #stops: readonly Cancel[] = []

  constructor(host: NodeHost, settings: SettingsInForce, nameOf: (nodeId: string) => string) {
    this.#host = host
    this.#settings = settings
    this.#nameOf = nameOf
    this.#chosen = chosenSettings(settings.current)
  }

  get chosen(): ChosenSettings {
    return this.#chosen
  }

  /** The settings of the node's previous run, if that is known. */
  get previous(): ChosenSettings | undefined {
    return this.#previous
  }

  /** @param keys Where the previous run is stored, or undefined if the node has no storage. */
  async start(keys: Promised<KeyValueStore> | undefined): Promise<void> {
    const { registry, release, systems } = this.#host
    this.#stops = [
      (systems.of(auditSystem).api as Audit).observe((record) => this.#acted(record)),
      this.#settings.observe(() => this.#settingsTakenUp()),
      registry.observe((fn, isAdded) => this.#gather(fn, isAdded)),
    ]
    const functions = registry.list().filter((fn) => this.#isOfApplication(fn))
    const versioned = functions.filter(({ versionText }) => versionText !== DEFAULT_VERSION)
    this.#keys = keys
    const before = keys && (await storedRun(keys))
    this.#previous = before?.settings
    this.#storeRun()

    const isNewRelease = release !== undefined && release !== before?.release
    const replaced = before?.release ? `, in place of ${before.release}` : ''
    this.#host.work.changed({
      kind: isNewRelease ? 'release' : 'start',
      summary: `${this.#name} started${isNewRelease ? ` with release ${release}${replaced}` : ''}`,
      labels: release === undefined ? {} : { release },
    })
    const known = new Set(before?.versions)
    const hadVersion = new Set(before?.versions.map((key) => key.slice(0, key.lastIndexOf(' '))))
    // A function with the default version is news only if it had another one in the last run.
    const isNew = (fn: RegisteredFunction): boolean =>
      fn.versionText === DEFAULT_VERSION
        ? hadVersion.has(fn.name) && !versioned.some(({ name }) => name === fn.name)
        : !known.has(versionKey(fn))
    this.#reportVersions(functions.filter(isNew), 'started')
    if (before !== undefined) this.#reportSettings(before.settings)
  }

  stop(): void {
    for (const stop of this.#stops) stop()
    this.#cancelGathering?.()
  }

  get #name(): string {
    return this.#nameOf(this.#host.nodeId())
  }

  #isOfApplication({ name }: RegisteredFunction): boolean {
    return !this.#host.declarations.builtins.isBuiltin(name)
  }

  #storeRun(): void {
    if (this.#keys === undefined) return
    const { registry, release = null } = this.#host
    const versions = registry
      .list()
      .filter(({ versionText }) => versionText !== DEFAULT_VERSION)
      .map(versionKey)
    const run: StoredRun = { release, versions, settings: this.#chosen }
    this.#keys.put(NAMESPACE, KEY, JSON.stringify(run), null).catch(() => {})
  }

  #gather(fn: RegisteredFunction, isAdded: boolean): void {
    if (!this.#isOfApplication(fn)) return
    if (this.#gathered === undefined) {
      const gathered = { started: [], 'was removed': [] }
      this.#gathered = gathered
      this.#cancelGathering = this.#host.env.timers.after(GATHER_MS, () => {
        this.#gathered = undefined
        this.#reportVersions(gathered['was removed'], 'was removed')
        this.#reportVersions(gathered.started, 'started')
        this.#storeRun()
      })
    }
    this.#gathered[isAdded ? 'started' : 'was removed'].push(fn)
  }

  #reportVersions(functions: readonly RegisteredFunction[], verb: string): void {
    const byVersion = [...Map.groupBy(functions, ({ versionText }) => versionText)]
    for (const [version, [first, ...others]] of byVersion.slice(0, CHANGES_AT_ONCE_MAX)) {
      if (first === undefined) continue
      const more = others.length === 0 ? '' : `, with ${counted(others.length, 'other function')}`
      this.#host.work.changed({
        kind: 'version',
        summary: `${versionKey(first)} ${verb} on ${this.#name}${more}`,
        ...(others.length < SUBJECTS_MAX && {
          subjects: [first, ...others].map(({ name }) => ({ kind: 'call', name })),
        }),
        labels: { version },
      })
    }
  }

  #settingsTakenUp(): void {
    const before = this.#chosen
    this.#chosen = chosenSettings(this.#settings.current)
    this.#reportSettings(before)
    this.#storeRun()
  }

  #reportSettings(before: ChosenSettings): void {
    const differences = settingDifferences(this.#chosen, before).slice(0, CHANGES_AT_ONCE_MAX)
    for (const { name, other, own, section } of differences) {
      const summary = `${name} changed from ${other} to ${own} on ${this.#name}`
      this.#host.work.changed({ kind: 'setting', summary, section, labels: {} })
    }
  }

  #acted({ action, actor, outcome, subjects, text }: AuditRecord): void {
    if (outcome !== 'done' || NO_EFFECT.test(action ?? '')) return
    const touched = subjects.flatMap(workSubjectOf)
    const node = subjects.find(({ kind }) => kind === 'node')
    this.#host.work.changed({
      kind: 'action',
      summary: `${text} (by ${actor})`,
      ...(touched.length > 0 && { subjects: touched }),
      ...(LOG_ACTION.test(action ?? '') && { section: 'logging' }),
      labels: node === undefined ? {} : { node: this.#nameOf(node.id) },
    })
  }
}

function versionKey({ name, versionText }: RegisteredFunction): string {
  return `${name} ${versionText}`
}

function workSubjectOf({ id, kind }: Subject): WorkSubject[] {
  if (kind === 'function') return [{ kind: 'call', name: id }]
  if (kind === 'topic') return [{ kind: 'publication', name: id }]
  return kind === 'queue' ? [{ kind: 'message', name: id.slice(id.indexOf('/') + 1) }] : []
}

/** Returns the previous run. A storage that fails must not keep the node from starting. */
async function storedRun(keys: Promised<KeyValueStore>): Promise<StoredRun | undefined> {
  try {
    const run = JSON.parse((await keys.get(NAMESPACE, KEY, 0)) ?? '{}') as Partial<StoredRun>
    return Array.isArray(run.versions) && run.settings ? (run as StoredRun) : undefined
  } catch {
    return undefined
  }
}
