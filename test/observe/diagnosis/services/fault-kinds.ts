/**
 * The kinds of fault and of harmless change. Each draws its place in a system, and says what a true
 * diagnosis must name. It returns undefined if the system has no such place.
 */
import type { Random } from '../../../../src/core/base/index.ts'
import { USUAL_LOAD } from './draw-system.ts'
import type { Quirk, Step, StoreFault } from './steps.ts'
import {
  type ADDRESSES,
  type Instance,
  instanceOf,
  instancesOf,
  isEntry,
  isWatched,
  ratesOf,
  type Service,
  type System,
  serviceNamed,
  usualMsOf,
} from './system.ts'

export type Place =
  | { readonly is: 'service'; readonly service: string }
  | { readonly is: 'instance'; readonly service: string; readonly instance: string }
  /** The users of this entry send more. */
  | { readonly is: 'entry'; readonly service: string }
  /** The service uses its callee wrongly. */
  | { readonly is: 'caller'; readonly service: string; readonly callee: string }
  | { readonly is: 'link'; readonly service: string; readonly callee: string }
  /** The fault concerns only this service's use of the database. */
  | { readonly is: 'queries'; readonly service: string }
  | { readonly is: 'store'; readonly store: keyof typeof ADDRESSES }

export interface Origin {
  readonly place: Place
  /** A sentence names the kind of fault if it has all of these. */
  readonly kind: readonly RegExp[]
  /** The service whose code or process is at fault. All others are healthy. */
  readonly culprit: string | undefined
}

export interface Incident {
  readonly what: string
  readonly steps: readonly Step[]
  /** A harmless change has none. */
  readonly origins: readonly Origin[]
}

type Draw = (system: System, random: Random) => Incident | undefined

const SLOW = /slow|latency|\btakes?\b|\btook\b|longer/i
const THROWN = /RangeError|discount is out of range/
const STUCK = /hang|stuck|never|no longer|not (?:end|finish|answer)|unfinished|have been running/i
const MORE =
  /risen|surge|times as (?:many|much|high|often)|more (?:traffic|requests|calls|queries)/i
const REPEATED = /retr(?:y|ies)|attempts|repeat|(?:for|in) each|\bper (?:call|request)/i
const SHAPE = /shape|(?:answer|response)s?\b[^.]*\b(?:chang|differ|another|no longer|instead|lack)/i
const BLOCKED = /event loop|\bblock(?:s|ed|ing)\b|processor|\bCPU\b/i
const LINK = /\blink\b|network|on the way|in transit|round trip/i
const TIMEOUT = /timeout of|timeout is|(?:short|low)(?:er)? timeout|(?:gives?|gave) up|waits? only/i
const DOWN = /\bdown\b|crash|exited|has ended|unreachable/i
const FROZEN = /froz|unresponsive|not (?:answer|respond)|stopped (?:answer|respond)|silent|stall/i
const REFUSED = /ECONNREFUSED|no connection|refus|unreachable|\bdown\b|cannot be reached/i
/** The pause between the start of a new instance and the stop of the one that it replaces. */
const OVERLAP_MS = 4_000
/** A surge or a storm raises the load of the scarce service to this share of what it can do. */
const OVERLOAD = 1.4

const isInner = (one: Service): boolean => !isEntry(one) && one.transport !== 'queue'
const isWorker = (one: Service): boolean => one.transport === 'queue'
const hasTable = (one: Service): boolean => one.table !== undefined
const share = (random: Random): number => (3 + random.int(5)) / 10
const literal = (text: string): RegExp => new RegExp(RegExp.escape(text))

/** A delay that at least triples the time of the service. */
function delayMs(system: System, service: Service, random: Random): number {
  return Math.round(Math.max(300 + random.int(400), 2 * usualMsOf(system, service)))
}

function atService(
  fits: (service: Service, system: System) => boolean,
  draw: (service: Service, system: System, random: Random) => Incident,
): Draw {
  return (system, random) => {
    const service = random.pick(system.services.filter((one) => fits(one, system)))
    return service && draw(service, system, random)
  }
}

function inCode(service: Service, quirk: Quirk, kind: readonly RegExp[], place?: Place): Incident {
  const { name } = service
  return {
    what: `${name} ${JSON.stringify(quirk)}`,
    steps: instancesOf(service).map((instance) => ({ do: 'misbehave', instance, quirk })),
    origins: [{ place: place ?? { is: 'service', service: name }, kind, culprit: name }],
  }
}

function atInstance(
  fits: (service: Service) => boolean,
  stepFor: (instance: Instance, ms: number) => Step,
  kind: RegExp,
): Draw {
  return atService(fits, (service, system, random) => {
    const instance = random.pick(instancesOf(service)) as Instance
    const step = stepFor(instance, delayMs(system, service, random))
    const place = { is: 'instance', service: service.name, instance: instance.name } as const
    return {
      what: `${instance.name} ${step.do === 'misbehave' ? JSON.stringify(step.quirk) : step.do}`,
      steps: [step],
      origins: [{ place, kind: [kind], culprit: service.name }],
    }
  })
}

function inStore(fault: StoreFault, place: Place, kind: readonly RegExp[]): Incident {
  const origins = [{ place, kind, culprit: undefined }]
  return { what: JSON.stringify(fault), steps: [{ do: 'breakStore', fault }], origins }
}

function atTable(faultOf: (table: string, ms: number) => StoreFault, kind: RegExp): Draw {
  return atService(hasTable, (service, system, random) => {
    const table = service.table as string
    const fault = faultOf(table, delayMs(system, service, random))
    return inStore(fault, { is: 'queries', service: service.name }, [kind, literal(table)])
  })
}

/**
 * The store must have two users, because the fault of a store with one could also be the user's.
 */
function atSharedStore(
  store: 'database' | 'redis',
  faultOf: (ms: number) => StoreFault,
  kind: RegExp,
): Draw {
  return ({ services }, random) =>
    services.filter(store === 'redis' ? (one) => one.usesRedis : hasTable).length < 2
      ? undefined
      : inStore(faultOf(250 + random.int(150)), { is: 'store', store }, [kind])
}

/** Replaces the instances one after another, and starts each successor first. */
function deploy(service: Service, quirk?: Quirk): Step[] {
  return instancesOf(service).flatMap((old, at): Step[] => [
    { do: 'start', instance: instanceOf(service.name, service.replicas + at + 1, 2), quirk },
    { do: 'wait', ms: OVERLAP_MS },
    { do: 'stop', instance: old },
  ])
}

function inRelease(service: Service, quirk: Quirk, kind: RegExp): Incident {
  const { release } = instanceOf(service.name, 1, 2)
  const { origins, what } = inCode(service, quirk, [kind, literal(release)])
  return { what: `release ${release} of ${what}`, steps: deploy(service, quirk), origins }
}

/** Returns the edges on which a caller waits for its callee. */
function awaitedEdges(system: System) {
  return system.services
    .flatMap((caller) => caller.edges.map((edge) => ({ caller, edge })))
    .map((one) => ({ ...one, callee: serviceNamed(system, one.edge.callee) }))
    .filter(({ callee }) => callee.transport !== 'queue')
}

/** Returns the largest source of the scarce service's work, and the factor that overloads it. */
function overloading<T>(system: System, sources: T[], rateOf: (source: T, to: string) => number) {
  const scarce = (system.services.find((one) => one.isScarce) as Service).name
  const source = sources.toSorted((a, b) => rateOf(b, scarce) - rateOf(a, scarce))[0] as T
  const part = rateOf(source, scarce) / (ratesOf(system.services).get(scarce) as number)
  return { scarce, source, factor: Math.ceil(1 + (OVERLOAD / USUAL_LOAD - 1) / part) }
}

const PROVIDER: Place = { is: 'store', store: 'provider' }

export const FAULTS = {
  thrown_error: atService(
    (one) => !isEntry(one),
    (service, _, random) => inCode(service, { is: 'throws', share: share(random) }, [THROWN]),
  ),
  slow_function: atService(isInner, (service, system, random) =>
    inCode(service, { is: 'slow', ms: delayMs(system, service, random) }, [SLOW]),
  ),
  slow_statement: atTable((table, ms) => ({ is: 'slowTable', table, ms }), SLOW),
  table_lock: atTable((table) => ({ is: 'lockedTable', table }), /\block/i),
  slow_redis: atSharedStore('redis', (ms) => ({ is: 'slowRedis', ms }), SLOW),
  leaked_pool: atService(hasTable, (service) =>
    inCode(service, { is: 'leaks', share: 0.5 }, [/\bpool/i, /held|holds?\b|leak|releas|keep/i], {
      is: 'queries',
      service: service.name,
    }),
  ),
  crash: atInstance(isInner, (instance) => ({ do: 'crash', instance }), DOWN),
  freeze: atInstance(isInner, (instance) => ({ do: 'freeze', instance }), FROZEN),
  cpu_hog: atInstance(
    isInner,
    (instance) => ({ do: 'misbehave', instance, quirk: { is: 'hogs' } }),
    BLOCKED,
  ),
  bad_release: atService(isInner, (service, _, random) =>
    inRelease(service, { is: 'throws', share: share(random) }, THROWN),
  ),
  slow_link(system, random) {
    // A call to another cluster may pass through other nodes, and so avoid the link.
    const direct = awaitedEdges(system).filter(
      ({ callee, caller }) => callee.transport === 'http' || callee.cluster === caller.cluster,
    )
    const chosen = random.pick(direct)
    if (chosen === undefined) return undefined
    const [from, to] = [chosen.caller.name, chosen.callee.name]
    const ms = Math.round(delayMs(system, chosen.callee, random) / 2)
    const place = { is: 'link', service: from, callee: to } as const
    return {
      what: `the link from ${from} to ${to} takes ${ms} ms each way`,
      steps: [{ do: 'delayLink', from, to, ms }],
      origins: [{ place, kind: [LINK], culprit: undefined }],
    }
  },
  surge(system) {
    const { factor, scarce, source } = overloading(
      system,
      system.services.filter(isEntry),
      (entry, to) => ratesOf(system.services, [entry]).get(to) ?? 0,
    )
    return {
      what: `${source.name} gets ${factor} times its traffic, which overloads ${scarce}`,
      steps: [{ do: 'multiplyUsers', entry: source.name, factor }],
      origins: [{ place: { is: 'entry', service: source.name }, kind: [MORE], culprit: undefined }],
    }
  },
  retry_storm(system) {
    const rates = ratesOf(system.services)
    const { factor, scarce, source } = overloading(system, awaitedEdges(system), (one, to) =>
      one.callee.name === to ? one.edge.share * (rates.get(one.caller.name) ?? 0) : 0,
    )
    const place = { is: 'caller', service: source.caller.name, callee: scarce } as const
    const quirk = { is: 'repeats', callee: scarce, times: factor } as const
    return inCode(source.caller, quirk, [REPEATED], place)
  },
  changed_answer: atService(isInner, (service, _, random) =>
    random.next() < 0.5
      ? inCode(service, { is: 'answersOtherwise' }, [SHAPE])
      : inRelease(service, { is: 'answersOtherwise' }, SHAPE),
  ),
  short_timeout(system, random) {
    const slowEnough = awaitedEdges(system).filter(({ callee }) => usualMsOf(system, callee) >= 40)
    const chosen = random.pick(slowEnough)
    if (chosen === undefined) return undefined
    const callee = chosen.callee.name
    const timeoutMs = Math.round(0.7 * usualMsOf(system, chosen.callee))
    const place = { is: 'caller', service: chosen.caller.name, callee } as const
    return inCode(chosen.caller, { is: 'impatient', callee, timeoutMs }, [TIMEOUT], place)
  },
  failing_provider: (_, random) =>
    inStore({ is: 'failingProvider', share: share(random) }, PROVIDER, [/\b503\b/]),
  slow_provider: (_, random) =>
    inStore({ is: 'slowProvider', ms: 500 + random.int(400) }, PROVIDER, [SLOW]),
  slow_past_timeout(system, random) {
    const chosen = random.pick(awaitedEdges(system).filter(({ edge }) => edge.attempts > 1))
    return chosen && inCode(chosen.callee, { is: 'slow', ms: chosen.edge.timeoutMs + 300 }, [SLOW])
  },
  slow_replica: atInstance(
    (one) => isInner(one) && one.replicas > 1,
    (instance, ms) => ({ do: 'misbehave', instance, quirk: { is: 'slow', ms: 2 * ms } }),
    SLOW,
  ),
  slow_release: atService(isInner, (service, system, random) =>
    inRelease(service, { is: 'slow', ms: delayMs(system, service, random) }, SLOW),
  ),
  hang: atService(isInner, (service, _, random) =>
    inCode(service, { is: 'hangs', share: share(random) }, [STUCK]),
  ),
  dropped_column: atTable((table) => ({ is: 'droppedColumn', table }), /column/i),
  slow_database: atSharedStore('database', (ms) => ({ is: 'slowDatabase', ms }), SLOW),
  redis_down: atSharedStore('redis', () => ({ is: 'redisDown' }), REFUSED),
  queries_in_loop: atService(
    (one, system) => hasTable(one) && usualMsOf(system, one) < 150,
    (service) =>
      inCode(
        service,
        { is: 'queriesInLoop', times: 30 },
        [new RegExp(`${MORE.source}|${REPEATED.source}`, 'i')],
        { is: 'queries', service: service.name },
      ),
  ),
  slow_consumer: atService(isWorker, (service) =>
    inCode(service, { is: 'slow', ms: 8_000 }, [SLOW]),
  ),
} satisfies Record<string, Draw>

/** None of these keeps all requests from the place of another. */
const PARTIAL_FAULTS = [
  FAULTS.thrown_error,
  FAULTS.slow_function,
  FAULTS.slow_statement,
  FAULTS.slow_redis,
  FAULTS.failing_provider,
  FAULTS.slow_provider,
]

export const twoFaults: Draw = (system, random) => {
  const [one, other] = random.sample(PARTIAL_FAULTS, 2).map((draw) => draw(system, random))
  if (one === undefined || other === undefined) return undefined
  const origins = [...one.origins, ...other.origins]
  const places = origins.map(({ place }) => (place.is === 'store' ? place.store : place.service))
  if (places[0] === places[1]) return undefined
  return { what: `${one.what}, and ${other.what}`, steps: [...one.steps, ...other.steps], origins }
}

const harmless = (what: string, steps: readonly Step[]): Incident => ({ what, steps, origins: [] })

export const HARMLESS_CHANGES = {
  good_deploy: atService(isInner, (one) => harmless(`${one.name} is deployed`, deploy(one))),
  more_traffic: ({ services }) =>
    harmless(
      'the traffic rises by 60 %',
      services
        .filter(isEntry)
        .map(({ name }) => ({ do: 'multiplyUsers', entry: name, factor: 1.6 })),
    ),
  added_replica: atService(isInner, ({ name, replicas }) =>
    harmless(`${name} gets one more replica`, [
      { do: 'start', instance: instanceOf(name, replicas + 1, 1) },
    ]),
  ),
  leaving_replica: atService(
    (one, system) => isInner(one) && one.replicas > 1 && !one.isScarce && !isWatched(system, one),
    (service, _, random) => {
      const instance = random.pick(instancesOf(service)) as Instance
      return harmless(`${instance.name} leaves`, [{ do: 'stop', instance }])
    },
  ),
} satisfies Record<string, Draw>
