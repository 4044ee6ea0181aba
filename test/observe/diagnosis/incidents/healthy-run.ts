/** Runs the healthy shop through rolling deploys, and collects every problem that appears. */
import { setTimeout as sleep } from 'node:timers/promises'
import { REPLICAS } from './harness/parts.ts'
import { Stage } from './harness/stage.ts'
import { POLL_MS } from './harness/trial.ts'
import { healthyShop } from './healthy-shop.ts'

export interface HealthyOutcome {
  /** One line for each problem, with the time at which it first appeared. */
  readonly problems: readonly string[]
  /** The number of rolling deploys that were completed. */
  readonly deploys: number
  readonly unansweredPolls: number
  /** What the users did, by series. */
  readonly work: readonly {
    series: string
    count: number
    failures: number
    firstError: string | undefined
  }[]
}

/** The deploys begin after 5, 15, 25 minutes and so on, so that quiet time surrounds each. */
const DEPLOY_EVERY_MS = 600_000

export async function runHealthy(
  minutes: number,
  report: (line: string) => void = () => {},
): Promise<HealthyOutcome> {
  const stage = new Stage(healthyShop)
  try {
    await stage.open()
    const startMs = performance.now()
    const elapsedMs = (): number => performance.now() - startMs
    const stamped = (text: string): string => `${Math.round(elapsedMs() / 1000)} s: ${text}`
    const problems = new Map<string, string>()
    let deploysBegun = 0
    let deploys = 0
    let unansweredPolls = 0

    async function deploy(release: string): Promise<void> {
      report(stamped(`the deploy of ${release} begins`))
      await stage.deploy(REPLICAS, { release })
      deploys++
      report(stamped(`the deploy of ${release} has ended`))
    }

    while (elapsedMs() < minutes * 60_000) {
      if (elapsedMs() >= (deploysBegun + 0.5) * DEPLOY_EVERY_MS)
        stage.inBackground(deploy(`1.${++deploysBegun}.0`))
      const listed = await stage.problems()
      if (listed === undefined) unansweredPolls++
      for (const { id, severity, summary } of listed ?? []) {
        if (problems.has(id)) continue
        const line = stamped(`${severity}: ${summary}`)
        problems.set(id, line)
        report(line)
      }
      await sleep(POLL_MS)
    }
    const whole = stage.samples.since(startMs)
    const work = stage.samples.names().map((series) => {
      const { count, failures, firstError } = whole(series)
      return { series, count, failures, firstError }
    })
    return { problems: [...problems.values()], deploys, unansweredPolls, work }
  } finally {
    await stage.close()
  }
}
