/**
 * Checks the files in `ops/` that run nodes. The settings that they use must exist, and they must
 * not kill a node before it has drained.
 */
import { mkdtempSync, readFileSync, rmSync, writeFileSync } from 'node:fs'
import { tmpdir } from 'node:os'
import path from 'node:path'
import { describe, expect, it } from 'vitest'
import { root } from '../../scripts/bootstrap.mjs'
import { settingsOfOperator } from '../../src/node/app/index.ts'

const files = {
  container: 'ops/container/Containerfile',
  compose: 'ops/compose/compose.yaml',
  replicas: 'ops/compose/replicas.yaml',
  kubernetes: 'ops/kubernetes/mpreg.yaml',
  systemd: 'ops/systemd/mpreg@.service',
} as const
const textOf = (name: keyof typeof files) => readFileSync(path.join(root, files[name]), 'utf8')
const numberIn = (text: string, pattern: RegExp) => Number(pattern.exec(text)?.[1])
const drainSeconds = /MPREG_(?:DEFAULTS__)?DRAIN_SECONDS\W+(?:value: )?\W*(\d+)/

/**
 * Matches variables in the syntax of each file. Values that a file takes from elsewhere are
 * skipped.
 */
const variable = /(MPREG_[A-Z_]+)(?:=|: |, value: )(?:'([^'\n]*)'|([^\s',}]+))/g

describe.each(Object.keys(files) as (keyof typeof files)[])('%s', (name) => {
  it('sets only variables that nodes and commands know, to values that nodes accept', () => {
    const found = [...textOf(name).matchAll(variable)].map(
      ([, key = '', quoted, plain]) => [key, quoted ?? plain ?? ''] as const,
    )
    const environment = Object.fromEntries(
      found.filter(([, value]) => !value.includes('$') && !value.includes('%')),
    )
    expect(Object.keys(environment).length).toBeGreaterThan(1)
    const { settings, warnings } = settingsOfOperator({ environment })
    expect(warnings).toEqual([])
    expect(settings.drainSeconds).toBeGreaterThan(0)
  })
})

it.for(['container', 'systemd'] as const)(
  'a settings file takes precedence over the %s',
  (name) => {
    const found = [...textOf(name).matchAll(variable)].map(([, key = '', , value = '']) => [
      key,
      value,
    ])
    const folder = mkdtempSync(path.join(tmpdir(), 'mpreg-ops-'))
    const file = path.join(folder, 'oak.toml')
    const postgres = 'mode = "postgres"\npostgres_url = "postgres://db.test/mpreg"'
    writeFileSync(file, `port = 1234\ndrain_seconds = 90\n[persistence_config]\n${postgres}\n`)
    try {
      const { settings, warnings } = settingsOfOperator({
        ...{ file, environment: Object.fromEntries(found) },
      })
      expect(warnings).toEqual([])
      expect(settings).toMatchObject({
        ...{ port: 1234, drainSeconds: 90, persistenceConfig: { mode: 'postgres' } },
      })
    } finally {
      rmSync(folder, { recursive: true })
    }
  },
)

it('every file gives a node more time to stop than it needs to drain and to finish a call', () => {
  const stops = {
    // The default stop timeout of container engines.
    container: 10,
    compose: numberIn(textOf('compose'), /stop_grace_period: (\d+)s/),
    replicas: numberIn(textOf('replicas'), /stop_grace_period: (\d+)s/),
    kubernetes: numberIn(textOf('kubernetes'), /terminationGracePeriodSeconds: (\d+)/),
    systemd: numberIn(textOf('systemd'), /TimeoutStopSec=(\d+)/),
  }
  for (const name of Object.keys(files) as (keyof typeof files)[]) {
    // An image cannot set its own timeout.
    const callSeconds = name === 'container' ? 0 : 30
    // These files may run an application, whose handlers finish before the drain begins.
    const handlerSeconds = name === 'replicas' || name === 'systemd' ? 30 : 0
    const neededSeconds = handlerSeconds + numberIn(textOf(name), drainSeconds) + callSeconds
    expect(stops[name], name).toBeGreaterThan(neededSeconds)
  }
})
