/** A system of any size, with a fault whose harm grows with the system. */
import { createSeededRandom } from '../../../../src/core/base/index.ts'
import type { Case } from './draw-case.ts'
import { drawSystem } from './draw-system.ts'
import { FAULTS } from './fault-kinds.ts'
import { type Form, isEntry, type Service } from './system.ts'

const SHARED = 'accounts'
const USERS_PER_SECOND = 2
const TIMEOUT_MS = 10_000

/**
 * Draws small systems side by side, with one replica of each service. All of them use one shared
 * service at their far end, and that becomes slow.
 */
export function largeCase(size: number, form: Form): Case {
  const random = createSeededRandom(`large ${form}`, () => 0)
  const services: Service[] = []
  for (let group = 1; services.length < size - 1; group++) {
    const drawn = drawSystem(random, form).services.slice(0, size - 1 - services.length)
    services.push(...asGroup(drawn, group))
  }
  const shared: Service = {
    ...(services[0] as Service),
    ...{ name: SHARED, usersPerSecond: 0, edges: [] },
    ...(form === 'http'
      ? { transport: 'http', work: 'GET /members/:id' }
      : { transport: 'call', work: 'authorize' }),
  }
  const incident = FAULTS.slow_function({ form, services: [shared] }, random)
  if (incident === undefined) throw new Error(`${SHARED} cannot become slow`)
  return {
    ...{ seed: 1, form, kind: 'slow_function', ...incident },
    ...{ system: { form, services: [...services, shared] }, healthySeconds: 50, faultySeconds: 60 },
  }
}

function asGroup(drawn: readonly Service[], group: number): Service[] {
  const names = drawn.map(({ name }) => name)
  const last = drawn.findLast(({ transport }) => transport !== 'queue')
  return drawn.map((service) => {
    const own = service.edges
      .filter(({ callee }) => names.includes(callee))
      .map((edge) => ({ ...edge, callee: `${edge.callee}${group}`, timeoutMs: TIMEOUT_MS }))
    const toShared = { callee: SHARED, share: 1, timeoutMs: TIMEOUT_MS, attempts: 1 }
    return {
      ...service,
      ...{ name: `${service.name}${group}`, cluster: 'eu', replicas: 1, isScarce: false },
      work: service.transport === 'http' ? service.work : `${service.work}${group}`,
      usersPerSecond: isEntry(service) ? USERS_PER_SECOND : 0,
      ownMs: Math.min(service.ownMs, 30),
      edges: service === last ? [...own, toShared] : own,
      table: service.table && `${service.table}${group}`,
    }
  })
}
