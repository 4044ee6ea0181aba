/** Nodes and clients accept `defaults: '0.8'`, and refuse any other value with the upgrade step. */
import { describe, expect, it } from 'vitest'
import { createVirtualEnv } from '../../core/base/index.ts'
import { checkOptions } from '../../core/client/check-options.ts'
import { resolveSettings, settingsFromEnvironment } from '../../core/settings/index.ts'
import { LiteNodeClient } from './lite-client.ts'

const url = 'ws://node:1'

const ENTRY_POINTS: Readonly<Record<string, (defaults: never) => unknown>> = {
  'a setting': (defaults) => resolveSettings({ defaults }),
  MPREG_DEFAULTS: (defaults) =>
    resolveSettings(
      settingsFromEnvironment(defaults === undefined ? {} : { MPREG_DEFAULTS: `${defaults}` }),
    ),
  'an option of a client': (defaults) => checkOptions('connect', { url, defaults }),
  'an option of the lite client': (defaults) =>
    new LiteNodeClient(() => new Promise(() => {}), {
      url,
      defaults,
      env: createVirtualEnv({ seed: 1 }),
    }),
}

describe.each(Object.entries(ENTRY_POINTS))('defaults as %s', (_, use) => {
  it.each([undefined, '0.8'])('may be %j', (defaults) => {
    expect(() => use(defaults as never)).not.toThrow()
  })

  it.each([null, '0.7', '0.9'])('is refused if it is %j', (defaults) => {
    expect(() => use(defaults as never)).toThrow("with defaults: '0.8' on mpreg 0.8.0")
  })
})
