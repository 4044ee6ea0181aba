/**
 * The registry of this node's functions. It registers them and selects one for each command, with a
 * reason for every candidate that was not chosen.
 *
 * Names and function ids correspond one to one, but several versions of a function may be
 * registered at once. The highest version that satisfies the command's id, version constraint and
 * resources runs.
 */
import {
  type Cancel,
  compareVersions,
  formatVersion,
  type LogScope,
  parseVersion,
  satisfies,
  type Version,
} from '../../base/index.ts'
import { compareCodePoints, MpregError } from '../../wire/index.ts'
import type { Call, Caller } from '../call.ts'
import { mismatches } from './mismatches.ts'
import { type Absence, type NotFoundExplanation, noneQualifies, unknownName } from './not-found.ts'
import type { Signature } from './parameters.ts'
import type { Selector } from './selector.ts'
import type { RpcSpec } from './spec.ts'

export type { Selector } from './selector.ts'

/**
 * Runs a function. A returned thenable is awaited, and any other value is used as the result
 * immediately.
 */
export type Invoke = (args: readonly unknown[], call: Call) => unknown

export interface RegisteredFunction {
  readonly name: string
  readonly functionId: string
  readonly version: Version
  readonly versionText: string
  readonly resources: ReadonlySet<string>
  readonly namespace: string
  readonly tags: readonly string[]
  readonly scope: string
  readonly spec: RpcSpec
  readonly signature: Signature
  /** Whether arguments and result stay unparsed JSON if parsing would change them. */
  readonly raw: boolean
  readonly authorize:
    | ((call: Call, args: readonly unknown[]) => boolean | Promise<boolean>)
    | undefined
  /** How long the latest successful call took, if calls are measured. The executor writes it. */
  latestMs: number
  readonly invoke: Invoke
  /** The number of calls that returned or threw while their caller was still waiting. */
  ended: number
}

/** Thrown if a registration is malformed or conflicts with an earlier one. */
export class RegistrationError extends MpregError {
  override readonly name = 'RegistrationError'
  readonly code: string

  constructor(
    message: string,
    { code, cause }: { readonly code: RegistrationProblem; readonly cause?: unknown },
  ) {
    super(message, { cause })
    this.code = code
  }
}

export type RegistrationProblem =
  | 'invalid_name'
  | 'name_conflict'
  | 'id_conflict'
  | 'already_registered'
  | 'invalid_version'
  | 'invalid_option'
  | 'no_worker_threads'
  | 'system_off'
  | 'no_cache_key'
  | 'too_many'

export interface RegistryDeps extends Absence {
  /**
   * Returns why no more functions can be registered, or undefined if the limit has not been
   * reached.
   */
  full?(): string | undefined
  readonly nodeId: () => string
  readonly clusterId: string
  readonly log: LogScope
}

export class Registry {
  readonly #deps: RegistryDeps
  /** The versions of each function name, highest first. */
  readonly #byName = new Map<string, RegisteredFunction[]>()
  readonly #nameOfId = new Map<string, string>()
  readonly #observers = new Set<(fn: RegisteredFunction, isAdded: boolean) => void>()
  #size = 0
  /** The cached result of {@link list}. It is cleared by every change. */
  #listed: readonly RegisteredFunction[] | undefined

  constructor(deps: RegistryDeps) {
    this.#deps = deps
  }

  get size(): number {
    return this.#size
  }

  /**
   * @throws {RegistrationError} If the function conflicts with a registered one, or the registry is
   *   full.
   */
  add(fn: RegisteredFunction): void {
    const { log } = this.#deps
    const versions = this.#byName.get(fn.name) ?? []
    this.#assertAddable(fn, versions)
    this.#size++
    this.#listed = undefined
    const sorted = [...versions, fn].sort((a, b) => compareVersions(b.version, a.version))
    this.#byName.set(fn.name, sorted)
    this.#nameOfId.set(fn.functionId, fn.name)
    for (const observer of this.#observers) observer(fn, true)
    if (log.debugOn)
      log.debug(
        `registered ${fn.name} ${fn.versionText} id=${fn.functionId} resources=${[...fn.resources].join(',') || '-'}`,
      )
  }

  /**
   * Removes one version of a function, or all versions if none is given. Returns the removed
   * functions.
   */
  remove(name: string, version?: string): RegisteredFunction[] {
    const { log } = this.#deps
    const versions = this.#byName.get(name) ?? []
    const wanted = version === undefined ? undefined : formatVersion(parseVersion(version))
    const removed = versions.filter((fn) => wanted === undefined || fn.versionText === wanted)
    const kept = versions.filter((fn) => !removed.includes(fn))
    if (kept.length > 0) this.#byName.set(name, kept)
    else if (versions[0] !== undefined) {
      this.#byName.delete(name)
      this.#nameOfId.delete(versions[0].functionId)
    }
    this.#size -= removed.length
    this.#listed = undefined
    for (const fn of removed) for (const observer of this.#observers) observer(fn, false)
    if (removed.length > 0 && log.debugOn)
      log.debug(`unregistered ${name} versions=${removed.length}`)
    return removed
  }

  /** Calls the observer for each function that is added or removed from now on. */
  observe(observer: (fn: RegisteredFunction, isAdded: boolean) => void): Cancel {
    this.#observers.add(observer)
    return () => void this.#observers.delete(observer)
  }

  has(name: string): boolean {
    return this.#byName.has(name)
  }

  /** Returns the version of a function that a command without any constraint would run. */
  named(name: string): RegisteredFunction | undefined {
    return this.#byName.get(name)?.[0]
  }

  find(selector: Selector): RegisteredFunction | undefined {
    const versions = this.#byName.get(selector.fun)
    if (versions === undefined) return undefined
    for (const fn of versions) if (qualifies(fn, selector, this.#deps.clusterId)) return fn
    return undefined
  }

  /** @param caller The caller for whom the explanation is written. */
  explain(selector: Selector, caller: Caller): NotFoundExplanation {
    const { clusterId, nodeId } = this.#deps
    const versions = this.#byName.get(selector.fun)
    if (versions === undefined)
      return unknownName(selector.fun, [...this.#byName.keys()], caller, this.#deps)
    const candidates = versions.map((fn) => {
      const sample = {
        function_id: fn.functionId,
        version: fn.versionText,
        node_id: nodeId(),
        cluster_id: clusterId,
        resources: [...fn.resources].sort(),
      }
      return { ...sample, reasons: mismatches(sample, selector).map(({ text }) => text) }
    })
    return noneQualifies(selector.fun, candidates)
  }

  /** Returns all functions, sorted by name, id and version. */
  list(): RegisteredFunction[] {
    this.#listed ??= [...this.#byName.values()]
      .flat()
      .sort(
        (a, b) =>
          compareCodePoints(a.name, b.name) ||
          compareCodePoints(a.functionId, b.functionId) ||
          compareVersions(a.version, b.version),
      )
    return [...this.#listed]
  }

  /**
   * @param versions The versions of the function that are already registered.
   * @throws {RegistrationError} If the function conflicts with a registered one, or the registry is
   *   full.
   */
  #assertAddable(
    { functionId, name, versionText }: RegisteredFunction,
    versions: readonly RegisteredFunction[],
  ): void {
    const known = versions[0]?.functionId ?? functionId
    if (known !== functionId)
      throw new RegistrationError(`Function name conflict: ${name} already mapped to ${known}`, {
        code: 'name_conflict',
      })
    const owner = this.#nameOfId.get(functionId) ?? name
    if (owner !== name)
      throw new RegistrationError(
        `Function id conflict: ${functionId} already mapped to ${owner}`,
        { code: 'id_conflict' },
      )
    if (versions.some((other) => other.versionText === versionText))
      throw new RegistrationError(
        `Function '${name}' is already registered (version ${versionText}). If a development server has loaded its module again, create the node with hotNode.`,
        { code: 'already_registered' },
      )
    const full = this.#deps.full?.()
    if (full !== undefined)
      throw new RegistrationError(`'${name}' cannot be registered: ${full}`, { code: 'too_many' })
  }
}

function qualifies(fn: RegisteredFunction, selector: Selector, clusterId: string): boolean {
  if (selector.targetCluster !== null && selector.targetCluster !== clusterId) return false
  if (selector.functionId !== null && fn.functionId !== selector.functionId) return false
  if (selector.constraint !== null && !satisfies(fn.version, selector.constraint)) return false
  for (const resource of selector.resources) if (!fn.resources.has(resource)) return false
  return true
}
