/**
 * Services registered by the application that runs the node. They are health-checked, and their
 * registrations end when the process exits.
 */
import { connect } from 'node:net'
import {
  asOwnRequest,
  type Cancel,
  describeThrown,
  type OptionRules,
  optionProblem,
  optionRules,
  ownSocket,
  type Timers,
} from '../../core/base/index.ts'
import { InvalidOptionError } from '../../core/wire/index.ts'
import type { Registered, Registry } from './registry.ts'
import { type Service, serviceOf } from './service.ts'

export interface ServiceInit {
  /**
   * The name that clients look up, such as `feed`, or `feed.market.eu` to include the namespace
   * `market.eu`.
   */
  readonly name: string
  readonly namespace?: string | undefined
  readonly port: number
  /** The service's protocol. Defaults to `tcp`. */
  readonly protocol?: string | undefined
  /**
   * The host names or addresses at which the service can be reached. Defaults to the host by which
   * other nodes reach this node.
   */
  readonly targets?: readonly string[] | undefined
  /**
   * The health check. By default, it checks that the port accepts connections. Pass false to
   * disable it, so that only `setHealthy` determines the service's health.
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
  /**
   * A path or full URL to request. The service is healthy while the response status is below 400.
   */
  readonly http?: string | undefined
  /** The interval between checks. Defaults to 5 seconds. */
  readonly everySeconds?: number | undefined
  /** The timeout of each check. Defaults to 2 seconds. */
  readonly timeoutSeconds?: number | undefined
}

export interface OwnService {
  /**
   * Reports the service's health. While it is marked unhealthy, the service is not announced,
   * regardless of its health check.
   */
  setHealthy(isHealthy: boolean, reason?: string): void
  unregister(): void
}

export interface NodeServices {
  /**
   * Registers a service by name, and announces it for as long as it is healthy.
   * @throws {InvalidOptionError} If the health check options are invalid.
   * @throws {QueryError} If the service cannot be registered, for example because a field is
   *   invalid.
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
/**
 * The number of consecutive failed checks after which a service is withdrawn. A server that is only
 * briefly busy stays announced.
 */
const FAILURES_MAX = 2

/**
 * Creates the `services` API of a node.
 * @param host Returns the host by which other nodes reach this node.
 */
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
      const reason = await checkHealth(service, http, timeoutSeconds * 1000)
      isRunning = false
      failures = reason === undefined ? 0 : failures + 1
      // A new service starts out unhealthy, so it is not announced until a check succeeds.
      if (reason === undefined || failures >= FAILURES_MAX) report(reason)
    }
    void look()
    return timers.every(everySeconds * 1000, () => look())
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
        setHealthy(isHealthy, reason = 'its application reports that it is unhealthy') {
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

/**
 * Runs one health check. Returns the reason for a failure, or undefined if the server is healthy.
 */
async function checkHealth(
  { port }: Service,
  http: string | undefined,
  timeoutMs: number,
): Promise<string | undefined> {
  try {
    if (http === undefined) return await connected(port, timeoutMs)
    const url = new URL(http, `http://127.0.0.1:${port}`)
    const response = await asOwnRequest(url, () =>
      fetch(url, {
        signal: AbortSignal.timeout(timeoutMs),
        redirect: 'manual',
      }),
    )
    await response.body?.cancel()
    return response.status < 400 ? undefined : `${url} answers with status ${response.status}`
  } catch (error) {
    const { cause = error } = error as { readonly cause?: unknown }
    return `${http ?? `port ${port}`} does not answer: ${describeThrown(cause).message}`
  }
}

function connected(port: number, timeoutMs: number): Promise<undefined> {
  return new Promise((resolve, reject) => {
    const socket = ownSocket(() => connect({ port, host: 'localhost', timeout: timeoutMs }))
    socket.once('connect', () => {
      socket.destroy()
      resolve(undefined)
    })
    socket.once('timeout', () => socket.destroy(new Error(`no connection within ${timeoutMs} ms`)))
    socket.once('error', reject)
  })
}
