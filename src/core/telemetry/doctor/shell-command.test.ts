import * as fc from 'fast-check'
import { describe, expect, it } from 'vitest'
import { anyText } from '../../../../test/support/any-text.ts'
import { commands } from './commands.ts'
import { isPastable } from './shell-command.ts'

describe('a command to paste', () => {
  it('has plain names as they are, and others quoted', () => {
    expect(commands.explainPeer('ws://127.0.0.1:10000')).toBe(
      'mpreg explain peer ws://127.0.0.1:10000',
    )
    expect(commands.explainFunction("it's $(reboot)")).toBe(
      "mpreg explain function 'it'\\''s $(reboot)'",
    )
    expect(commands.explainFunction("x\n\u009b1m'; reboot")).toBe(
      "mpreg explain function $'x\\012\\302\\2331m\\047; reboot'",
    )
  })

  it('never has a name that would be an option', () => {
    const wanted = {
      resources: ['gpu 0'],
      function_id: null,
      version_constraint: null,
      target_cluster: null,
    }
    expect(commands.explainFunction('--url=http://elsewhere', wanted)).toBe(
      "mpreg explain function --locs 'gpu 0' -- --url=http://elsewhere",
    )
  })

  it('is one line that runs mpreg and nothing else, whatever the name', async () => {
    await fc.assert(
      fc.property(anyText(), (name) => {
        expect(isPastable(commands.queueInfo(name, name))).toBe(true)
      }),
    )
    for (const other of [
      'reboot',
      'mpreg top; reboot',
      'mpreg top\nreboot',
      'mpreg $(reboot)',
      "mpreg $'\\'; reboot #'",
      'mpreg top > file',
    ]) {
      expect(isPastable(other)).toBe(false)
    }
  })
})
