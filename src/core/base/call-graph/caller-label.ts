/** Writes and reads the label `caller`, which names the work that started other work. */

export interface CallingWork {
  readonly kind: string
  readonly name: string
}

/** The label travels with calls and is stored with measurements, so its form must not change. */
export function callerLabel({ kind, name }: CallingWork): string {
  return `${kind}:${name}`
}

export function callingWork(label: string): CallingWork {
  const colon = label.indexOf(':')
  return { kind: label.slice(0, Math.max(0, colon)), name: label.slice(colon + 1) }
}
