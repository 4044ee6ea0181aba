import { describe, expect, it } from 'vitest'
import { NeededError } from '../../../cluster/contract/index.ts'
import { SettingsError } from '../../../core/settings/index.ts'
import { nodeActions } from './node-actions.ts'

describe('the restart of a node', () => {
  const restart = nodeActions.find(({ name }) => name === 'restart')
  const begun: number[] = []
  const control = {
    running: { nodeId: 'ws://oak:1', host: { drain: { left: () => [] } } },
    restart: { supervisor: 'systemd', begin: (ms: number) => begun.push(ms) },
    settings: {
      again: {
        read() {
          throw new SettingsError([{ code: 'invalid', key: 'port', message: 'no number' } as never])
        },
      },
    },
  } as never
  const order = (isForced: boolean) => ({ name: 'oak', input: {}, isForced }) as never

  it('is refused where the process would not start again, unless it is forced', () => {
    expect(() => restart?.preview(control, order(false))).toThrow(NeededError)
    expect(() => restart?.run(control, order(false))).toThrow(/settings file is invalid/)
    expect(begun).toEqual([])
    restart?.run(control, order(true))
    expect(begun).toEqual([30_000])
  })
})
