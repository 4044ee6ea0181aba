/** Draws a graph of services with their replicas, stores, timeouts and retries. */
import type { Random } from '../../../../src/core/base/index.ts'
import {
  type Edge,
  type Form,
  ratesOf,
  type Service,
  type System,
  serviceNamed,
  type Transport,
  usualMsOf,
} from './system.ts'

/** The share of its time for which the scarce service is busy under the usual traffic. */
export const USUAL_LOAD = 0.3

/** No name is a word of another, and none is a word that a diagnosis would use by itself. */
type Names = readonly [service: string, fun: string, route: string, table: string]
const ENTRIES: readonly Names[] = [
  ['storefront', 'checkout', 'POST /checkout', 'visits'],
  ['kiosk', 'browse', 'GET /offers/:id', 'screens'],
]
const INNER: readonly Names[] = [
  ['orders', 'place', 'POST /purchases', 'purchase_lines'],
  ['inventory', 'reserve', 'GET /stock/:id', 'stock_levels'],
  ['pricing', 'quote', 'GET /prices/:id', 'price_lists'],
  ['shipping', 'dispatch', 'POST /parcels', 'parcel_labels'],
  ['billing', 'invoice', 'POST /charges', 'ledger_lines'],
  ['loyalty', 'reward', 'GET /points/:id', 'point_balances'],
  ['reviews', 'stars', 'GET /ratings/:id', 'rating_sums'],
  ['fraud', 'vet', 'POST /verdicts', 'risk_scores'],
]
/** The retries along a path multiply, and with them the cost of a run. */
const ATTEMPTS_MAX = 4
const SHARED_ROUTE = 'GET /v1/:id'

export function drawSystem(random: Random, form: Form): System {
  const count = 5 + random.int(3)
  const entries = random.next() < 0.3 ? 2 : 1
  const names = [...ENTRIES.slice(0, entries), ...random.sample(INNER, count - entries)]
  const callees = drawGraph(random, count, entries)
  const transports = drawTransports(random, form, callees, entries)
  const firstAbroad = random.next() < 0.3 ? count - 1 - random.int(3) : count
  const payer = entries + random.int(count - entries)
  const attemptsAbove = names.map(() => 1)
  function drawAttempts(caller: number, callee: number): number {
    const above = attemptsAbove[caller] as number
    const allowed = [1, 1, 2, 2, 3].filter((attempts) => above * attempts <= ATTEMPTS_MAX)
    const attempts = random.pick(allowed) as number
    attemptsAbove[callee] = Math.max(attemptsAbove[callee] as number, above * attempts)
    return attempts
  }
  const services = names.map(([name, fun, route, table], at): Service => {
    const transport = transports[at] as Transport
    const isShared = at >= entries && random.next() < 0.4
    return {
      name,
      cluster: at < firstAbroad ? 'eu' : 'us',
      replicas: at < entries ? 1 : (random.pick([1, 1, 1, 2, 2, 3]) as number),
      transport,
      work: { call: fun, http: isShared ? SHARED_ROUTE : route, queue: `${fun}-tasks` }[transport],
      usersPerSecond: at < entries ? (5 + random.int(3)) / entries : 0,
      ownMs: 3 + random.int(25),
      isScarce: false,
      isParallel: random.next() < 0.25,
      edges: (callees[at] ?? []).map((callee) => ({
        callee: (names[callee] as Names)[0],
        share: random.next() < 0.3 ? 0.7 : 1,
        timeoutMs: 0,
        attempts: drawAttempts(at, callee),
      })),
      table: at >= entries && random.next() < 0.55 ? table : undefined,
      usesRedis: random.next() < 0.35,
      usesProvider: at === payer,
    }
  })
  return withTimeouts({ form, services: withScarceService(random, services, entries) })
}

/** Returns the callees of each service. Long chains and shared callees are both frequent. */
function drawGraph(random: Random, count: number, entries: number): number[][] {
  const callees = Array.from({ length: count }, () => new Set<number>())
  for (let at = entries; at < count; at++) {
    callees[random.next() < 0.5 ? at - 1 : random.int(at)]?.add(at)
    if (random.next() < 0.25) callees[random.int(at)]?.add(at)
  }
  for (const own of callees.slice(0, entries))
    if (own.size === 0) own.add(entries + random.int(count - entries))
  return callees.map((own) => [...own])
}

function drawTransports(
  random: Random,
  form: Form,
  callees: readonly (readonly number[])[],
  entries: number,
): Transport[] {
  const usual = form === 'fabric' ? 'call' : 'http'
  const transports = callees.map((): Transport => usual)
  if (form === 'http') return transports
  const inner = [...callees.keys()].slice(entries)
  const leaves = inner.filter((at) => callees[at]?.length === 0)
  const worker = random.next() < 0.6 ? random.pick(leaves) : undefined
  if (worker !== undefined) transports[worker] = 'queue'
  if (form === 'fabric') return transports
  const others = inner.filter((at) => at !== worker)
  for (const at of random.sample(others, 1 + random.int(others.length - 1))) transports[at] = 'call'
  return transports
}

/** Gives one service so much work of its own that a few times its traffic overloads it. */
function withScarceService(
  random: Random,
  services: readonly Service[],
  entries: number,
): Service[] {
  const rates = ratesOf(services)
  const chosen = random.pick(services.slice(entries).filter((one) => one.transport !== 'queue'))
  return services.map((service) => {
    if (service !== chosen) return service
    const replicas = Math.min(2, service.replicas)
    const ownMs = Math.round((1000 * USUAL_LOAD * replicas) / (rates.get(service.name) as number))
    return { ...service, replicas, ownMs, isScarce: true }
  })
}

/** A healthy callee practically never takes as long as its timeout. */
function withTimeouts(system: System): System {
  const timed = (edge: Edge): Edge => {
    const usualMs = usualMsOf(system, serviceNamed(system, edge.callee))
    return { ...edge, timeoutMs: 1000 + 100 * Math.ceil(usualMs / 12) }
  }
  const services = system.services.map((one) => ({ ...one, edges: one.edges.map(timed) }))
  return { ...system, services }
}
