/** A `nextTick` that is requested from a microtask runs after all other microtasks. */
export function afterMicrotasks(run: () => void): void {
  queueMicrotask(() => process.nextTick(run))
}
