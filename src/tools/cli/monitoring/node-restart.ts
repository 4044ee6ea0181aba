/**
 * `mpreg node restart` makes a node's supervisor restart the node, and waits until it is running
 * again.
 */
import { setTimeout as sleep } from 'node:timers/promises'
import type { Command } from 'commander'
import { asSentence } from '../../../core/telemetry/index.ts'
import {
  type MonitoringFlags,
  monitorClient,
  monitoringOptions,
} from '../options/monitoring-options.ts'
import { positiveSeconds } from '../options/option-values.ts'
import { numberAt, textAt } from '../output/json-value.ts'
import { CommandFailure } from '../output/outcome.ts'
import { printResult, remark } from '../output/remark.ts'
import { answerFailure, bodyIfAny, bodyOf, requireChanges } from './answers.ts'
import type { MonitorClient } from './client.ts'

interface RestartFlags extends MonitoringFlags {
  readonly force?: boolean
  readonly seconds: number
  readonly wait: number
}

const RESTART_SECONDS = 30
const WAIT_SECONDS = 60
const POLL_INTERVAL_MS = 500

export function addRestartCommand(node: Command): void {
  monitoringOptions(node.command('restart'))
    .description(
      'Drain a node, have its supervisor start it again, and wait for it. Exit code 0: it is back.',
    )
    .argument('[node]', 'name or URL of the node; default: the node that this command connects to')
    .option('--force', 'proceed even if others depend on the node; admins only')
    .option(
      '--seconds <seconds>',
      'how long the node may take to finish the work in progress',
      positiveSeconds,
      RESTART_SECONDS,
    )
    .option(
      '--wait <seconds>',
      'how long the node may be unreachable',
      positiveSeconds,
      WAIT_SECONDS,
    )
    .action(async (name: string | undefined, { force, seconds, wait, ...flags }: RestartFlags) => {
      const client = monitorClient(flags)
      const who = await requireChanges(client)
      const asked = name ?? textAt(who, 'node', 'node_id') ?? ''
      const { node } = await bodyOf(client, `/mgmt/v1/nodes/${encodeURIComponent(asked)}`)
      const id = textAt(node, 'node_id') ?? asked
      const path = `/mgmt/v1/node/${encodeURIComponent(id)}/restart`
      const answer = await client.postJson(path, { force, seconds })
      if (answer.status !== 200) throw answerFailure(answer)
      remark('⏳', asSentence(textAt(answer.body, 'summary') ?? ''))
      const title = textAt(node, 'name') ?? asked
      const longestMs = (seconds + wait) * 1000
      if (!(await waitForRestart(client, id, numberAt(node, 'started_at') ?? 0, longestMs)))
        throw new CommandFailure(
          `Error: After ${seconds + wait} s ${title} is not back: see its supervisor, and the end of its log.`,
        )
      printResult('✅', `${title} is back.`)
    })
}

/**
 * Polls until the node reports a later start time, and returns false on timeout. Failed requests
 * are ignored, because the queried node may be the one that is restarting.
 * @param before The node's previous start time in Unix seconds.
 */
async function waitForRestart(
  client: MonitorClient,
  id: string,
  before: number,
  longestMs: number,
): Promise<boolean> {
  const untilMs = performance.now() + longestMs
  while (performance.now() < untilMs) {
    await sleep(POLL_INTERVAL_MS)
    const body = await bodyIfAny(client, `/mgmt/v1/nodes/${encodeURIComponent(id)}`)
    const isThere = textAt(body, 'node', 'status') !== 'unavailable'
    if (isThere && (numberAt(body, 'node', 'started_at') ?? 0) > before) return true
  }
  return false
}
