/**
 * Applies and undoes the patches of patch-table.ts. A patch belongs to the whole process, so its
 * switch is an environment variable, which also reaches clients and workers that have no settings.
 */
import type { Cancel, LogScope } from '../env.ts'
import type { PatchName } from './patch-table.ts'

export const PATCH_SWITCH = 'MPREG_DISABLED_PATCHES'

/** A function lets a patch outlive the node that has applied it. */
export type PatchLog = LogScope | (() => LogScope | undefined)

/** A patch that has been applied. */
export class Patch {
  readonly #name: PatchName
  readonly #log: PatchLog
  readonly #undo: Cancel[] = []
  #isUndone = false
  #hasFailed = false

  constructor(name: PatchName, log: PatchLog) {
    this.#name = name
    this.#log = log
  }

  /** A wrapper that another tool has wrapped cannot be removed, and must then pass calls on. */
  get isUndone(): boolean {
    return this.#isUndone
  }

  onUndo(undo: Cancel): void {
    this.#undo.push(undo)
  }

  /**
   * Replaces a method or a getter until the patch is undone. An inherited member is shadowed.
   * @returns A function that restores the member early, and says whether it was still on top.
   * @throws {TypeError} If the object is frozen.
   */
  replace(owner: object, key: string, replacement: Replacement): () => boolean {
    const original = Object.getOwnPropertyDescriptor(owner, key)
    const shadowing = { configurable: true, ...('value' in replacement && { writable: true }) }
    Object.defineProperty(owner, key, { ...(original ? {} : shadowing), ...replacement })
    const layer: Layer = { patch: this, member: memberIn(replacement), original }
    Object.defineProperty(memberIn(replacement), LAYER, { value: layer })
    const restore = (): boolean => {
      const present = Object.getOwnPropertyDescriptor(owner, key)
      if (memberIn(present) !== memberIn(replacement)) return false
      const live = beneathUndone(original)
      return live ? Reflect.defineProperty(owner, key, live) : Reflect.deleteProperty(owner, key)
    }
    this.onUndo(restore)
    return restore
  }

  /** Reports the first error of the patch's own code, which must never reach the application. */
  failed(error: unknown): void {
    if (this.#hasFailed) return
    this.#hasFailed = true
    const log = typeof this.#log === 'function' ? this.#log() : this.#log
    // The message of an error may quote a value of the application.
    const kind = error instanceof Error ? error.name : typeof error
    const reason = log?.errors?.text(String(Object(error).message), error) ?? kind
    log?.warn(
      `the patch '${this.#name}' has failed (${reason}), so what it provides may be missing. ${PATCH_SWITCH}=${this.#name} switches it off`,
    )
  }

  readonly undo = (): void => {
    this.#isUndone = true
    for (const undo of this.#undo.splice(0).reverse()) {
      try {
        undo()
      } catch (error) {
        this.failed(error)
      }
    }
  }
}

type Replacement = Pick<PropertyDescriptor, 'get' | 'value'>

/** What a replacement tells the other copies of this package in the process. */
interface Layer {
  readonly patch: Pick<Patch, 'isUndone'>
  /** Another tool's wrapper may show the properties of this function, as a proxy does. */
  readonly member: object
  readonly original: PropertyDescriptor | undefined
}

const LAYER = /* @__PURE__ */ Symbol.for('mpreg.patchLayer')

function memberIn(descriptor: PropertyDescriptor | undefined): object {
  return Object(descriptor?.get ?? descriptor?.value)
}

/** Skips the replacements whose patches were undone while a later one lay on top of them. */
function beneathUndone(descriptor: PropertyDescriptor | undefined): PropertyDescriptor | undefined {
  const member = memberIn(descriptor)
  const layer: Layer | undefined = Object.getOwnPropertyDescriptor(member, LAYER)?.value
  return layer?.member === member && layer.patch.isUndone
    ? beneathUndone(layer.original)
    : descriptor
}

/** Applies a patch unless it is switched off. If that fails halfway, nothing of it remains. */
export function applyPatch(name: PatchName, log: PatchLog, apply: (patch: Patch) => void): Cancel {
  const patch = new Patch(name, log)
  try {
    if (isPatchOn(name)) apply(patch)
  } catch (error) {
    patch.failed(error)
    patch.undo()
  }
  return patch.undo
}

/** Returns a function that applies a patch for its first user. The last user undoes it. */
export function sharedPatch<Log extends PatchLog = LogScope>(
  name: PatchName,
  apply: (patch: Patch, log: Log) => void,
): (log: Log) => Cancel {
  const users = new Set<Cancel>()
  let undo: Cancel
  return (log) => {
    if (users.size === 0) undo = applyPatch(name, log, (patch) => apply(patch, log))
    const release = (): void => {
      if (users.delete(release) && users.size === 0) undo()
    }
    users.add(release)
    return release
  }
}

/** Runs work whose stack traces have up to this many frames. It runs even if `Error` is frozen. */
export function withStackDepth<T>(frames: number, work: () => T): T {
  if (!isPatchOn('stack-depth')) return work()
  const original = Reflect.get(Error, 'stackTraceLimit')
  Reflect.set(Error, 'stackTraceLimit', frames)
  try {
    return work()
  } finally {
    Reflect.set(Error, 'stackTraceLimit', original)
  }
}

function isPatchOn(name: PatchName): boolean {
  return !disabledPatches().some((other) => other === name || other === 'all')
}

export function disabledPatches(): string[] {
  try {
    const { process } = globalThis as { process?: { env?: Record<string, string | undefined> } }
    return process?.env?.[PATCH_SWITCH]?.match(/[^\s,]+/g) ?? []
  } catch {
    // Deno may forbid reading the environment.
    return []
  }
}
