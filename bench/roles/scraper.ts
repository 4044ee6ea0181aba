/**
 * Acts as the monitoring system of a node. It reads the node's metrics at a steady rate and times
 * the responses.
 */

import { roleInput, serveRole } from '../role.ts'
import { quantile } from '../statistics.ts'

export interface ScraperInput {
  /** The URL of the node's monitoring service. */
  readonly url: string
}

export interface PathTimes {
  readonly p50Ms: number
  readonly p99Ms: number
  readonly answers: number
}

const { url } = roleInput<ScraperInput>()

const operations = {
  /**
   * Waits for `afterMs`, and then reads everything that a Prometheus server would, `scrapes` times.
   */
  async scrape({
    afterMs,
    scrapes,
  }: {
    readonly scrapes: number
    readonly afterMs: number
  }): Promise<null> {
    await new Promise((resolve) => setTimeout(resolve, afterMs))
    for (let i = 0; i < scrapes; i++) await scrape()
    return null
  },
  /** Requests a path sequentially at a steady rate, and returns the response times. */
  async time({
    everyMs,
    path,
    seconds,
  }: {
    readonly path: string
    readonly seconds: number
    readonly everyMs: number
  }): Promise<PathTimes> {
    const durations: number[] = []
    const endMs = performance.now() + seconds * 1000
    while (performance.now() < endMs) {
      const began = performance.now()
      const response = await fetch(`${url}${path}`)
      await response.text()
      if (!response.ok) throw new Error(`GET ${path}: ${response.status}`)
      durations.push(performance.now() - began)
      await new Promise((resolve) =>
        setTimeout(resolve, Math.max(0, everyMs - (performance.now() - began))),
      )
    }
    const sorted = durations.sort((a, b) => a - b)
    return { p50Ms: quantile(sorted, 0.5), p99Ms: quantile(sorted, 0.99), answers: sorted.length }
  },
}
export type Scraper = typeof operations
serveRole(operations)

async function scrape(): Promise<void> {
  const response = await fetch(`${url}/metrics`, {
    headers: { accept: 'text/plain;version=0.0.4' },
  })
  await response.text()
  if (!response.ok) throw new Error(`GET /metrics: ${response.status}`)
}
