/**
 * Lets a command load an application's code without starting its node. While a substitute is set,
 * each function that would create a node or a client returns the substitute's object instead. A
 * dependency of the application may have its own copy of this package, so it is in `globalThis`.
 */

export interface SubstitutedNode {
  readonly contract?: unknown
  readonly encryption?: unknown
  readonly defaults?: unknown
  /** The application's function that defines its workflows, if the node would have called it. */
  readonly setup?: ((node: never) => unknown) | undefined
}

type Substitute = (node: SubstitutedNode) => unknown

const SUBSTITUTE = /* @__PURE__ */ Symbol.for('mpreg.node-substitute')
const holder = globalThis as { [SUBSTITUTE]?: Substitute }

/** It stays for the life of the process, because the application may connect at any later time. */
export function setNodeSubstitute(substitute: Substitute): void {
  holder[SUBSTITUTE] = substitute
}

/** Returns undefined in any process but that of such a command. */
export function substituteFor(node: SubstitutedNode): unknown {
  return holder[SUBSTITUTE]?.(node)
}
