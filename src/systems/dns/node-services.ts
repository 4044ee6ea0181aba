/**
 * Services of the program that runs the node: their health is checked, and they end with the
 * process.
 */
import { connect } from 'node:net'
import {
  type Cancel,
  describeThrown,
  type OptionRules,
  optionProblem,
  optionRules,
  type Timers,
} from '../../base/index.ts'
import { InvalidOptionError } from '../../wire/index.ts'
import type { Registered, Registry } from './registry.ts'
import { type Service, serviceOf } from './service.ts'

export interface ServiceInit {
  /** What others ask for: `feed`, or `feed.market.eu` with the namespace `market.eu`. */
  readonly name: string
  readonly namespace?: string | undefined
  readonly port: number
  /** Default: `tcp`. */
  readonly protocol?: string | undefined
  /** Host names and addresses. Default: the one by which other nodes reach this one. */
  readonly targets?: readonly string[] | undefined
  /**
   * Default: the port accepts connections. False: nothing is checked, and `setHealthy` alone
   * decides.
   */
  readonly check?: ServiceCheck | false | undefined
  readonly scope?: 'local' | 'zone' | 'region' | 'global' | undefined
  readonly tags?: readonly string[] | undefined
  readonly capabilities?: readonly string[] | undefined
  readonly metadata?: Readonly<Record<string, string | number | boolean>> | undefined
  readonly priority?: number | undefined
  readonly weight?: number | undefined
  readonly ttlSeconds?: number | undefined
}

export interface ServiceCheck {
  /** A path, or a whole URL, that answers with a status below 400 while the server is well. */
  readonly http?: string | undefined
  /** Default: 5. */
  readonly everySeconds?: number | undefined
  /** Default: 2. */
  readonly timeoutSeconds?: number | undefined
}

export interface OwnService {
  /** Not healthy: it is not announced, whatever the check finds. */
  setHealthy(isHealthy: boolean, reason?: string): void
  unregister(): void
}

export interface NodeServices {
  /**
   * Announces a server by its name, and for as long as it is well.
   * @throws InvalidOptionError, QueryError
   */
  register(service: ServiceInit): OwnService
  list(): readonly Registered[]
}

const { positiveSeconds, text } = optionRules
const CHECK_RULES: OptionRules<ServiceCheck> = {
  http: text,
  everySeconds: positiveSeconds,
  timeoutSeconds: positiveSeconds,
}
const EVERY_SECONDS = 5
const TIMEOUT_SECONDS = 2
/** A server that is busy for a moment stays announced. */
const FAILURES_MAX = 2

/** @param host by which others reach this node */
export function createNodeServices(
  timers: Timers,
  registry: Registry,
  host: () => string,
): NodeServices & { stop(): void } {
  const cancels = new Set<Cancel>()

  function watch(
    service: Service,
    given: ServiceCheck,
    report: (reason: string | undefined) => void,
  ): Cancel {
    const { everySeconds = EVERY_SECONDS, http, timeoutSeconds = TIMEOUT_SECONDS } = given
    let failures = 0
    let isRunning = false
    const look = async (): Promise<void> => {
      if (isRunning) return
      isRunning = true
      const reason = await troubleOf(service, http, timeoutSeconds * 1000)
      isRunning = false
      failures = reason === undefined ? 0 : failures + 1
      // It is not announced before it has answered once.
      if (reason === undefined || failures >= FAILURES_MAX) report(reason)
    }
    void look()
    return timers.every(everySeconds * 1000, () => void look())
  }

  return {
    list: () => registry.list(),
    register({ check = {}, targets = [host()], ttlSeconds, ...init }) {
      const problem =
        check === false ? undefined : optionProblem('the check of a service', check, CHECK_RULES)
      if (problem !== undefined) throw new InvalidOptionError(problem)
      let found = check === false ? undefined : 'it has not answered yet'
      let reported: string | undefined
      const { service } = registry.add(
        serviceOf({ ...init, targets, ttl_seconds: ttlSeconds }),
        found,
      )
      const judge = () => registry.judge(service, reported ?? found)
      const cancel =
        check === false
          ? () => {}
          : watch(service, check, (reason) => {
              found = reason
              judge()
            })
      cancels.add(cancel)
      return {
        setHealthy(isHealthy, reason = 'its program reports that it is not well') {
          reported = isHealthy ? undefined : reason
          judge()
        },
        unregister() {
          cancels.delete(cancel)
          cancel()
          registry.end(service)
        },
      }
    },
    stop() {
      for (const cancel of cancels) cancel()
      cancels.clear()
    },
  }
}

/** Why the server does not answer; undefined: it does. */
async function troubleOf(
  { port }: Service,
  http: string | undefined,
  timeoutMs: number,
): Promise<string | undefined> {
  try {
    if (http === undefined) return await connected(port, timeoutMs)
    const url = new URL(http, `http://127.0.0.1:${port}`)
    const response = await fetch(url, {
      signal: AbortSignal.timeout(timeoutMs),
      redirect: 'manual',
    })
    await response.body?.cancel()
    return response.status < 400 ? undefined : `${url} answers with status ${response.status}`
  } catch (error) {
    const { cause = error } = error as { readonly cause?: unknown }
    return `${http ?? `port ${port}`} does not answer: ${describeThrown(cause).message}`
  }
}

function connected(port: number, timeoutMs: number): Promise<undefined> {
  return new Promise((resolve, reject) => {
    const socket = connect({ port, host: 'localhost', timeout: timeoutMs })
    socket.once('connect', () => {
      socket.destroy()
      resolve(undefined)
    })
    socket.once('timeout', () => socket.destroy(new Error(`no connection within ${timeoutMs} ms`)))
    socket.once('error', reject)
  })
}
