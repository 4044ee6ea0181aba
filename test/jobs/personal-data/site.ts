/** A node with every output switched on, and collected. */

import { mkdtempSync, rmSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { format } from 'node:util'
import { onTestFinished, vi } from 'vitest'
import { connect } from '../../../src/client-node.ts'
import { createNode, type Node } from '../../../src/index.ts'
import { createPostgresServer } from '../../node/storage/postgres-server.ts'
import { httpSink } from '../../observe/monitoring/http-sink.ts'
import { createTimeLapse } from '../../observe/monitoring/time-lapse.ts'

export const TOKENS = {
  reader: 'the-token-of-a-reader-0123456789',
  operator: 'the-token-of-an-operator-0123456789',
}
export const CLUSTER = 'shop'

export interface SiteOptions {
  readonly storage: 'sqlite' | 'postgres'
  /** These are added to the first argument of `createNode`. */
  readonly settings?: object
  /** These are added to its second argument. */
  readonly nodeOptions?: object
  /** These are added to the options of each client. */
  readonly clientOptions?: object
}

export type Site = Awaited<ReturnType<typeof startSite>>

/** Everything ends with the test. */
export async function startSite({ clientOptions, nodeOptions, settings, storage }: SiteOptions) {
  const folder = mkdtempSync(join(tmpdir(), 'mpreg-markers-'))
  onTestFinished(() => rmSync(folder, { recursive: true, force: true }))
  const dataDir = join(folder, 'data')
  const postgres = storage === 'postgres' ? await createPostgresServer() : undefined
  onTestFinished(() => postgres?.dispose())
  await postgres?.start()
  const [alerts, traces] = [await httpSink(), await httpSink()]
  for (const sink of [alerts, traces]) onTestFinished(async () => sink[Symbol.asyncDispose]())
  const nodeLog: string[] = []
  const clientLog: string[] = []
  for (const level of ['warn', 'error'] as const) {
    const spy = vi.spyOn(console, level).mockImplementation((...all) => {
      clientLog.push(format(...all))
    })
    onTestFinished(() => spy.mockRestore())
  }
  const node = (await createNode(
    {
      name: 'shop-1',
      clusterId: CLUSTER,
      host: '127.0.0.1',
      port: 0,
      monitoringPort: 0,
      monitoringToken: TOKENS.operator,
      monitoringReadToken: TOKENS.reader,
      mgmtEnabled: true,
      logLevel: 'TRACE',
      otlpEndpoint: traces.url,
      tracingSampleRatio: 1,
      persistenceConfig: postgres
        ? { mode: 'postgres', postgresUrl: postgres.url }
        : { mode: 'sqlite', dataDir },
      alerting: {
        channels: [{ channel_id: 'hook', backend: 'webhook', config: { webhook_url: alerts.url } }],
        routing_rules: [{ rule_id: 'all', target_channels: ['hook'] }],
      },
      ...settings,
    },
    // Measurements, problems and alerts take a minute of the node's time.
    { env: createTimeLapse(10), logSink: (line) => nodeLog.push(line), ...nodeOptions },
  )) as unknown as Node
  onTestFinished(() => node.stop())
  await node.start()

  return {
    ...{ alerts, clientLog, dataDir, folder, node, nodeLog, postgres, traces },
    async connect(options?: object) {
      const all = { url: node.url, logDebugScopes: ['mpreg'], ...clientOptions, ...options }
      const client = await connect(all)
      onTestFinished(() => client.close())
      return client
    },
    /** With a body, it posts. */
    ask: (path: string, token?: string, body?: object) =>
      fetch(`${node.monitoringUrl}${path}`, {
        headers: {
          'content-type': 'application/json',
          ...(token && { authorization: `Bearer ${token}` }),
        },
        ...(body && { method: 'POST', body: JSON.stringify(body) }),
      }),
  }
}
