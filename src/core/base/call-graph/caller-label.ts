/**
 * The identity of measured work, and the label `caller`, which names the work that started other
 * work. A route belongs to its service. All other names mean the same work in the whole fabric.
 */

export interface CallingWork<Kind extends string = string> {
  readonly kind: Kind
  readonly name: string
  /** Only a route has it, and only if its node has a service. */
  readonly service?: string | undefined
}

/** A subject, or a row, which has its service among its labels. */
type NamedWork<Kind extends string = string> = CallingWork<Kind> & {
  readonly labels?: { readonly service?: string | undefined }
}

/** Returns the fields that tell this work from all other work. */
export function identityOf<Kind extends string>(work: NamedWork<Kind>): CallingWork<Kind> {
  const { kind, name } = work
  const service = owningService(work)
  return service === undefined ? { kind, name } : { kind, name, service }
}

/** Returns the service that is part of the work's identity, if there is one. */
export function owningService(work: NamedWork): string | undefined {
  return work.kind === 'route' ? (work.service ?? work.labels?.service) : undefined
}

/**
 * Returns `KIND:NAME`, or `route@SERVICE:NAME`, which is also the key of the work in maps. The
 * label travels with calls and is stored with measurements, so these forms must not change.
 */
export function callerLabel(work: NamedWork): string {
  const service = owningService(work)
  return `${work.kind}${service === undefined ? '' : `@${service}`}:${work.name}`
}

export function callingWork(label: string): CallingWork {
  const colon = label.indexOf(':')
  const [kind = '', service] = label.slice(0, Math.max(0, colon)).split('@')
  const name = label.slice(colon + 1)
  return service === undefined ? { kind, name } : { kind, name, service }
}

/** Returns a label as it is shown beside work of this service, where it need not repeat that. */
export function labelWithin(service: string | undefined, label: string): string {
  const work = callingWork(label)
  const isRepeated = work.service !== undefined && work.service === service
  return isRepeated ? callerLabel({ ...work, service: undefined }) : label
}
