/**
 * Follows the whole life cycle of an alert on a running node, from the collapse of the load to its
 * return.
 */
import { describe, expect, it, onTestFinished } from 'vitest'
import { connect } from '../../../src/client-node.ts'
import type { Env } from '../../../src/core/base/index.ts'
import type { Alert } from '../../../src/core/wire/index.ts'
import { createNode } from '../../../src/node/app/index.ts'
import { diagnose } from '../../../src/observe/diagnosis/doctor/diagnose.ts'
import { waitUntil } from '../../../src/testing.ts'
import { httpSink } from './http-sink.ts'
import { createTimeLapse } from './time-lapse.ts'

const TOKEN = 'operator-token'
/** Throughput is measured over minutes, so time is sped up until a minute takes two seconds. */
const SPEED = 30
const FIRST_ALERTS_MS = 6 * 60_000

interface Told {
  readonly active_alerts: readonly Alert[]
  readonly alert_history: readonly (Alert & {
    readonly state: string
    readonly acknowledged_by?: string
  })[]
}

describe('a node whose throughput collapses', () => {
  it('fires, logs and shows an alert, notifies a webhook, accepts an acknowledgement, and resolves the alert when the load returns', async () => {
    await using sink = await httpSink()
    const lines: string[] = []
    const env = createTimeLapse(SPEED)
    const node = await createNode(
      {
        port: 0,
        name: 'acorn',
        clusterId: 'oak',
        monitoringToken: TOKEN,
        alertPreset: 'development',
        alerting: {
          channels: [{ channel_id: 'hook', backend: 'webhook', config: { webhook_url: sink.url } }],
          routing_rules: [{ rule_id: 'all', target_channels: ['hook'] }],
        },
      },
      { env, logSink: (line) => lines.push(line) },
    )
    onTestFinished(() => node.stop())
    await node.start()
    const load = await createLoad(node.url, env)
    onTestFinished(() => load.stop())
    const ask = async (
      path: string,
      init: RequestInit = {},
    ): Promise<Told & { readonly status: number }> => {
      const response = await fetch(`${node.monitoringUrl}${path}`, init)
      return { ...((await response.json()) as Told), status: response.status }
    }
    const throughputAlert = async () =>
      (await ask('/alerts')).active_alerts.find(
        ({ metric_name: metric }) => metric === 'throughput_rps',
      )

    load.start()
    // Until this time has passed, the node has no baseline for normal throughput.
    await new Promise<void>((resolve) => env.timers.after(FIRST_ALERTS_MS, resolve))
    expect(await throughputAlert()).toBeUndefined()

    load.stop()
    const alert = await waitUntil('a critical alert', async () => {
      const found = await throughputAlert()
      return found?.severity === 'critical' ? found : undefined
    })
    expect(alert).toMatchObject({
      alert_id: 'oak_throughput_rps_critical',
      cluster_id: 'oak',
      resolved: false,
    })
    const logged = lines.filter((line) =>
      line.includes(
        'mpreg.fabric.alerting:-:0 - ALERT [CRITICAL]: Critical low throughput at node acorn in cluster oak: ',
      ),
    )
    expect(logged).toHaveLength(1)
    const posted = await waitUntil('the webhook', async () =>
      sink.posted
        .map(({ text }) => JSON.parse(text) as Alert)
        .find(({ alert_id: id }) => id === alert.alert_id),
    )
    expect(posted).toMatchObject({
      severity: 'critical',
      metric_name: 'throughput_rps',
      cluster_id: 'oak',
    })

    // With time sped up, a short delay on a loaded machine looks like a long stall, which the
    // doctor would take as the cause of the alert.
    const toldByDoctor = () => {
      const facts = node.diagnosis()
      return diagnose([{ ...facts, process: { ...facts.process, stalls: [] } }]).filter(
        ({ code }) => code === 'alert_active',
      )
    }
    const finding = await waitUntil('a finding of the doctor', async () => toldByDoctor()[0])
    expect(finding).toMatchObject({
      // The severity is low because applications may simply have less to do.
      severity: 'info',
      summary: expect.stringContaining('Critical low throughput at node acorn in cluster oak: '),
      command: `mpreg monitor alerts --url ${node.monitoringUrl}`,
    })

    const acknowledge = {
      method: 'POST',
      body: JSON.stringify({ alert_id: alert.alert_id, note: 'night' }),
    }
    expect((await ask('/alerts/acknowledge', acknowledge)).status).toBe(401)
    expect(await throughputAlert()).toBeDefined()
    expect(
      (
        await ask('/alerts/acknowledge', {
          ...acknowledge,
          headers: { authorization: `Bearer ${TOKEN}` },
        })
      ).status,
    ).toBe(200)
    expect(await throughputAlert()).toBeUndefined()
    expect(toldByDoctor().filter(({ subject }) => subject === finding.subject)).toEqual([])
    const inHistory = async () =>
      (await ask('/alerts/history')).alert_history.find(({ alert_id: id }) => id === alert.alert_id)
    expect(await inHistory()).toMatchObject({
      state: 'acknowledged',
      acknowledged_by: 'http',
      acknowledged_note: 'night',
      resolved: false,
    })

    load.start()
    const resolved = await waitUntil('the end of the alert', async () => {
      const found = await inHistory()
      return found?.resolved === true ? found : undefined
    })
    expect(resolved).toMatchObject({ state: 'resolved', acknowledged_by: 'http' })
    expect(
      lines
        .filter((line) => line.includes(`mpreg.fabric.alerting:-:0 - Alert ${alert.alert_id} `))
        .map(outcomeOf),
    ).toEqual(['acknowledged', expect.stringMatching(/^(resolved|replaced)$/)])
    await waitUntil('an end of all throughput alerts', async () => {
      const { alert_history: history } = await ask('/alerts/history')
      return (
        history.every(
          ({ metric_name: metric, resolved }) => metric !== 'throughput_rps' || resolved,
        ) || undefined
      )
    })
  })
})

/** Returns the alert outcome that a log line reports. */
function outcomeOf(line: string): string {
  return line.replace(/^.* - Alert \S+ (\w+).*$/, '$1')
}

/**
 * Creates a load that, while started, calls the node several times per second of the node's time.
 * Below five calls per second, the node would not evaluate a drop.
 */
async function createLoad(url: string, { timers }: Env) {
  const client = await connect(url)
  let stop = (): void => {}
  return {
    start() {
      stop = timers.every(1_000, () => {
        for (let i = 0; i < 10; i++) client.call('echo', i).catch(() => {})
      })
    },
    stop: () => stop(),
  }
}
