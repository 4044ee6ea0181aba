/**
 * Named groups of an application's registrations. A development server loads an edited module again
 * without ending the old one, so the new module ends the old one's registrations by its name.
 */
import type { LogScope } from '../../../core/base/index.ts'
import { DEFAULT_VERSION } from '../../../core/rpc/index.ts'
import { InvalidOptionError } from '../../../core/wire/index.ts'

/** What a scope has in addition to the members of its node. */
export interface ScopeMethods {
  /** Runs `cleanUp` when the scope is replaced. Use it for timers, leaders and other resources. */
  onReplace(cleanUp: () => unknown): void
}

type CleanUp = () => unknown

/** The members of a node that undo registrations which return no handle. */
export interface ScopedNode {
  unregister(name: string, version?: string): number
  removeMiddleware(middleware: unknown): void
}

type Undo = (node: ScopedNode, args: readonly unknown[], handle: never) => unknown

const stop: Undo = (_node, _args, handle: { stop(): unknown }) => handle.stop()
const removeMiddleware: Undo = (node, [middleware]) => node.removeMiddleware(middleware)

/** How to undo each method that registers something. */
const UNDO = new Map<PropertyKey, Undo>([
  [
    'register',
    (node, [name, , options]) =>
      node.unregister(
        name as string,
        (options as { version?: string } | undefined)?.version ?? DEFAULT_VERSION,
      ),
  ],
  ['consume', stop],
  ['consumeBatch', stop],
  ['workflow', stop],
  ['use', removeMiddleware],
  ['usePublish', removeMiddleware],
  ['subscribe', (_node, _args, unsubscribe: () => void) => unsubscribe()],
  ['attach', (_node, _args, attachment: { close(): unknown }) => attachment.close()],
  [
    'watchPresence',
    (_node, _args, watch: Promise<{ unsubscribe(): unknown }>) =>
      watch.then(
        (watching) => watching.unsubscribe(),
        () => {},
      ),
  ],
])

export class NodeScopes<N extends ScopedNode> {
  readonly #node: N
  readonly #log: LogScope
  /** The clean-ups of the current scope of each name, in the order of their registrations. */
  readonly #scopes = new Map<string, CleanUp[]>()

  constructor(node: N, log: LogScope) {
    this.#node = node
    this.#log = log
  }

  /** Undoes the registrations of the previous scope of this name, and returns a new one. */
  open(name: string): N & ScopeMethods {
    if (typeof name !== 'string' || name === '')
      throw new InvalidOptionError('a scope needs a name, such as that of its module')
    const node = this.#node
    for (const cleanUp of this.#scopes.get(name)?.splice(0).reverse() ?? [])
      void this.#run(name, cleanUp)
    const cleanUps: CleanUp[] = []
    this.#scopes.set(name, cleanUps)
    // A module that was replaced while it awaited something may still go on registering.
    const isCurrent = (): boolean => this.#scopes.get(name) === cleanUps
    const onReplace = (cleanUp: CleanUp): void => {
      if (isCurrent()) cleanUps.push(cleanUp)
      else void this.#run(name, cleanUp)
    }
    return new Proxy(node, {
      get(_, key, scope: unknown) {
        if (key === 'untyped') return scope
        if (key === 'onReplace') return onReplace
        const member: unknown = Reflect.get(node, key)
        if (typeof member !== 'function') return member
        const undo = UNDO.get(key)
        if (undo === undefined) return member.bind(node)
        return (...args: unknown[]) => {
          if (key === 'register' && !isCurrent()) return undefined
          const handle = member.apply(node, args) as never
          onReplace(() => undo(node, args, handle))
          return handle
        }
      },
    }) as N & ScopeMethods
  }

  /** A clean-up begins at once. A failure must not keep the others from running. */
  async #run(name: string, cleanUp: CleanUp): Promise<void> {
    try {
      await cleanUp()
    } catch (error) {
      this.#log.error(`a clean-up of the scope ${name} failed`, error)
    }
  }
}
