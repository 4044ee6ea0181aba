/** The description of a system of services, which both virtual time and real processes can run. */

export const FORMS = ['fabric', 'http', 'mixed'] as const
export type Form = (typeof FORMS)[number]

/** How a service gets its work: as calls, as requests through a balancer, or from a queue. */
export type Transport = 'call' | 'http' | 'queue'

export interface Edge {
  readonly callee: string
  /** The share of the caller's requests that use this edge. */
  readonly share: number
  readonly timeoutMs: number
  readonly attempts: number
}

export interface Service {
  readonly name: string
  readonly cluster: string
  readonly replicas: number
  readonly transport: Transport
  /** The name of its function, route or queue. Several services may have the same route. */
  readonly work: string
  /** The requests of users in a second. Only an entry has any. */
  readonly usersPerSecond: number
  readonly ownMs: number
  /** Whether each replica does its own work for one request at a time, and can be overloaded. */
  readonly isScarce: boolean
  /** Whether it uses all its edges at once. */
  readonly isParallel: boolean
  readonly edges: readonly Edge[]
  /** Its table in the database that all services share. */
  readonly table: string | undefined
  readonly usesRedis: boolean
  readonly usesProvider: boolean
}

export interface System {
  readonly form: Form
  /** A caller comes before its callees, and the first service is an entry. */
  readonly services: readonly Service[]
}

export interface Instance {
  readonly name: string
  readonly service: string
  readonly release: string
}

/** The addresses in virtual time. Those of real processes are replaced by these in all texts. */
export const ADDRESSES = {
  database: '10.0.2.1:5432',
  redis: '10.0.2.2:6379',
  provider: 'api.provider.example',
} as const

/** How long the stores and the provider take while they are healthy. */
export const USUAL_MS = { database: 8, redis: 1, provider: 40 } as const

export function balancerAddress({ services }: System, service: string): string {
  return `10.0.1.${1 + services.findIndex(({ name }) => name === service)}:8080`
}

export function serviceNamed({ services }: System, name: string): Service {
  const found = services.find((one) => one.name === name)
  if (found === undefined) throw new Error(`the system has no service ${name}`)
  return found
}

/** Returns the instances with which a service starts. Each service has releases of its own. */
export function instancesOf({ name, replicas }: Service): Instance[] {
  return Array.from({ length: replicas }, (_, at) => instanceOf(name, at + 1, 1))
}

export function instanceOf(service: string, number: number, release: number): Instance {
  const digest = [...service].reduce((sum, one) => (31 * sum + one.charCodeAt(0)) % 9973, 0)
  return { name: `${service}-${number}`, service, release: `r${digest}.${release}` }
}

/** Whether the service needs no node of its own, and so runs under `mpreg/register`. */
export function isWatched(system: System, { edges, transport }: Service): boolean {
  const transports = edges.map(({ callee }) => serviceNamed(system, callee).transport)
  return [transport, ...transports].every((one) => one === 'http')
}

export function isEntry({ usersPerSecond }: Service): boolean {
  return usersPerSecond > 0
}

/** Returns the requests in a second that each service gets from the users of these entries. */
export function ratesOf(
  services: readonly Service[],
  entries: readonly Service[] = services,
): Map<string, number> {
  const rates = new Map(entries.map(({ name, usersPerSecond }) => [name, usersPerSecond]))
  for (const { edges, name } of services)
    for (const { callee, share } of edges)
      rates.set(callee, (rates.get(callee) ?? 0) + share * (rates.get(name) ?? 0))
  return rates
}

/** Returns about how long a healthy service takes, with all that it waits for. */
export function usualMsOf(system: System, service: Service): number {
  const edgesMs = service.edges.map(({ callee, share }) => {
    const other = serviceNamed(system, callee)
    return other.transport === 'queue' ? 0 : share * usualMsOf(system, other)
  })
  return (
    service.ownMs +
    (service.table === undefined ? 0 : USUAL_MS.database) +
    (service.usesRedis ? USUAL_MS.redis : 0) +
    (service.usesProvider ? USUAL_MS.provider : 0) +
    (service.isParallel ? Math.max(0, ...edgesMs) : edgesMs.reduce((sum, ms) => sum + ms, 0))
  )
}

/** Returns the length of the longest path from an entry to each service. */
export function depthsOf({ services }: System): Map<string, number> {
  const depths = new Map(services.map(({ name }) => [name, 0]))
  for (const { edges, name } of services)
    for (const { callee } of edges)
      depths.set(callee, Math.max(depths.get(callee) ?? 0, (depths.get(name) ?? 0) + 1))
  return depths
}
