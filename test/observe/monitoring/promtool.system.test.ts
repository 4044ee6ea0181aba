import { readFileSync } from 'node:fs'
import { mkdtemp, rm, writeFile } from 'node:fs/promises'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { describe, expect, it, onTestFinished } from 'vitest'
import { startMonitored } from '../../support/monitored-node.ts'
import { promtool, promtoolVersion } from './promtool.ts'

const root = join(import.meta.dirname, '../../..')
const prometheusFiles = join(root, 'ops', 'prometheus')
const rules = join(prometheusFiles, 'mpreg-alerts.yml')
const ruleNames = [...readFileSync(rules, 'utf8').matchAll(/- alert: (\w+)/g)].map(
  ([, name]) => name as string,
)

describe.skipIf(promtoolVersion === undefined)(
  'promtool (from the Debian package prometheus)',
  () => {
    it('accepts the metrics of a real node', async () => {
      const node = await startMonitored({ name: 'checked' }, (each) =>
        each.register('bad', () => {
          throw new Error('bad by design')
        }),
      )
      onTestFinished(() => node.stop())
      await node.node.call('echo', 1)
      await node.node.call('bad').catch(() => {})
      node.node.publish('a.b', 1)
      for (const accept of ['text/plain;version=0.0.4', 'text/plain']) {
        const response = await node.get('/metrics/prometheus', { headers: { accept } })
        expect(response.headers.get('content-type')).toContain('version=0.0.4')
        const text = await response.text()
        expect(text).toContain('mpreg_rpc_requests_total')
        expect(promtool(['check', 'metrics'], text)).toEqual({ code: 0, output: '' })
      }
    })

    it('accepts the alerting rules and the example scrape configuration', () => {
      expect(promtool(['check', 'rules', rules])).toMatchObject({ code: 0 })
      const config = promtool(['check', 'config', join(prometheusFiles, 'scrape.yml')])
      expect(config.output).toContain('SUCCESS')
      expect(config.code).toBe(0)
    })

    it('confirms that every alerting rule fires when it should, and only then', () => {
      expect(
        promtool(['test', 'rules', join(prometheusFiles, 'mpreg-alerts.test.yml')]),
      ).toMatchObject({ code: 0 })
    })

    it('raises no alert during an hour of a healthy standalone node', async () => {
      const node = await startMonitored({ name: 'alone' })
      onTestFinished(() => node.stop())
      await node.node.call('echo', 1)
      const folder = await mkdtemp(join(tmpdir(), 'mpreg-rules-'))
      onTestFinished(() => rm(folder, { recursive: true }))
      const file = join(folder, 'alone.yml')
      await writeFile(
        file,
        JSON.stringify(quietHour(await (await node.get('/metrics/prometheus')).text())),
      )
      expect(promtool(['test', 'rules', file])).toMatchObject({ code: 0 })
    })
  },
)

describe('the alerting rules', () => {
  it('each have a test in which they fire', () => {
    const tests = readFileSync(join(prometheusFiles, 'mpreg-alerts.test.yml'), 'utf8')
    const fired = new Set(
      [...tests.matchAll(/alertname: (\w+)\n +exp_alerts:/g)].map(([, name]) => name),
    )
    expect(ruleNames.filter((name) => !fired.has(name))).toEqual([])
  })
})

/**
 * Builds a promtool test, as JSON because that is valid YAML. The current metrics of the node stay
 * constant for an hour, and no rule may fire at the end.
 */
function quietHour(exposition: string): object {
  const target = 'instance="alone", job="mpreg"'
  const series = exposition.split('\n').flatMap((line) => {
    const [, name, labels, value] = /^(\w+)(?:\{(.*)\})? (\S+)$/.exec(line) ?? []
    if (name === undefined || name.endsWith('_bucket')) return []
    return [
      {
        series: `${name}{${[target, labels].filter(Boolean).join(', ')}}`,
        values: `${Number(value)}x60`,
      },
    ]
  })
  return {
    rule_files: [rules],
    evaluation_interval: '1m',
    tests: [
      {
        interval: '1m',
        input_series: [{ series: `up{${target}}`, values: '1x60' }, ...series],
        alert_rule_test: ruleNames.map((alertname) => ({ eval_time: '1h', alertname })),
      },
    ],
  }
}
