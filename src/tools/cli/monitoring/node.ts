/**
 * `mpreg node` drains a running node and waits until it can be stopped without losing work, returns
 * a drained node to service, and checks whether a node is ready.
 */
import { setTimeout as sleep } from 'node:timers/promises'
import type { Command } from 'commander'
import { memberAt } from '../../../core/base/index.ts'
import { commands } from '../../../core/telemetry/index.ts'
import {
  type MonitoringFlags,
  monitorClient,
  monitoringOptions,
} from '../options/monitoring-options.ts'
import { positiveSeconds } from '../options/option-values.ts'
import { listAt, numberAt, textAt } from '../output/json-value.ts'
import { CommandFailure } from '../output/outcome.ts'
import { printResult, remark } from '../output/remark.ts'
import { answerFailure, requireChanges } from './answers.ts'
import type { JsonAnswer, MonitorClient } from './client.ts'
import { addProcessesCommand } from './node-processes.ts'
import { addRestartCommand } from './node-restart.ts'
import { addSettingsCommands } from './node-settings.ts'

interface DrainFlags extends MonitoringFlags {
  readonly force?: boolean
  readonly grace: number
}

const GRACE_SECONDS = 30
const POLL_INTERVAL_MS = 500
const NODE = 'name or URL of the node; default: the node that this command connects to'

export function declareNodeCommands(node: Command): void {
  addRestartCommand(node)
  addSettingsCommands(node)
  addProcessesCommand(node)

  monitoringOptions(node.command('drain'))
    .description(
      'Take a node out of service: it gets no new work, and finishes the work in progress. Exit code 0: it can be stopped.',
    )
    .argument('[node]', NODE)
    .option('--force', 'proceed even if others depend on the node; admins only')
    .option(
      '--grace <seconds>',
      'how long to wait for work in progress',
      positiveSeconds,
      GRACE_SECONDS,
    )
    .action(async (name: string | undefined, flags: DrainFlags) => {
      const client = monitorClient(flags)
      const { id, title } = await requestDrain(client, name, 'drain', {
        force: flags.force === true,
      })
      remark('⏳', `${title} gets no new work.`)
      const left = await waitUntilIdle(client, id, flags.grace * 1000)
      if (left !== '') {
        throw new CommandFailure(
          `Error: After ${flags.grace} s ${title} still has: ${left}. Use --grace to wait longer. If the node stops now, that work is lost or repeated.`,
        )
      }
      printResult(
        '✅',
        `${title} is drained: it can be stopped. It takes work again after a restart, or after: ${commands.undrain(title)}`,
      )
    })

  monitoringOptions(node.command('undrain'))
    .description('Return a drained node to service. Restarting the node has the same effect.')
    .argument('[node]', NODE)
    .action(async (name: string | undefined, flags: MonitoringFlags) => {
      const { title } = await requestDrain(monitorClient(flags), name, 'undrain')
      printResult('✅', `${title} takes work.`)
    })

  monitoringOptions(node.command('ready'))
    .description('Ask whether a node can take work. Exit code 0: it can. It needs no token.')
    .option(
      '--wait <seconds>',
      'how long to wait until it can; default: not at all',
      positiveSeconds,
      0,
    )
    .action(async (flags: ReadyFlags) => {
      const client = monitorClient(flags)
      await untilReady(client, flags.wait * 1000)
      printResult('✅', `The node at ${client.url} can take work.`)
    })
}

interface ReadyFlags extends MonitoringFlags {
  readonly wait: number
}

interface DrainTarget {
  readonly id: string
  /** The name of the node to use in messages. */
  readonly title: string
}

/**
 * Polls until the node is ready for work, for at most `waitMs`.
 * @throws {CommandFailure} If the node is still not ready. The message gives the reason.
 */
async function untilReady(client: MonitorClient, waitMs: number): Promise<void> {
  const untilMs = performance.now() + waitMs
  for (;;) {
    try {
      const { body, status } = await client.getJson('/readyz')
      if (status === 200) return
      const failed = listAt(body, 'checks').filter((check) => memberAt(check, 'ok') === false)
      const why = failed.map((check) => textAt(check, 'detail')).join(', ')
      throw new CommandFailure(
        `Error: The node at ${client.url} cannot take work: ${why || `it answered ${status}`}.`,
      )
    } catch (error) {
      if (!(error instanceof CommandFailure) || performance.now() >= untilMs) throw error
    }
    await sleep(POLL_INTERVAL_MS)
  }
}

/**
 * Sends a request to start or stop draining a node.
 * @throws {CommandFailure} If the request is refused. The message gives the reason.
 */
async function requestDrain(
  client: MonitorClient,
  name: string | undefined,
  action: 'drain' | 'undrain',
  body: object = {},
): Promise<DrainTarget> {
  const who = await requireChanges(client)
  const asked = name ?? textAt(who, 'node', 'node_id') ?? ''
  const answer = await client.postJson(`/mgmt/v1/node/${encodeURIComponent(asked)}/${action}`, body)
  if (answer.status !== 200) throw answerFailure(answer)
  return {
    id: textAt(answer.body, 'details', 'node_id') ?? asked,
    title: name ?? textAt(who, 'node', 'name') ?? asked,
  }
}

/**
 * Waits until the node has no work left, for at most `graceMs`.
 * @returns A description of the remaining work, or an empty string if there is none.
 */
async function waitUntilIdle(client: MonitorClient, id: string, graceMs: number): Promise<string> {
  const untilMs = performance.now() + graceMs
  let said = ''
  for (;;) {
    const left = remainingWork(await client.getJson(`/mgmt/v1/nodes/${encodeURIComponent(id)}`))
    if (left === '' || performance.now() >= untilMs) return left
    if (left !== said) remark('⏳', `It still has: ${left}.`)
    said = left
    await sleep(POLL_INTERVAL_MS)
  }
}

function remainingWork(answer: JsonAnswer): string {
  if (answer.status !== 200) throw answerFailure(answer)
  const drain = memberAt(answer.body, 'node', 'drain')
  // The draining node may be too busy to answer the node that this command queries.
  if (drain === null || drain === undefined)
    return 'work that it does not report, as it does not answer'
  return listAt(drain, 'left')
    .map((one) => `${numberAt(one, 'count')} ${textAt(one, 'what')}`)
    .join(', ')
}
