/**
 * Checks that every file under test/tools/simulator/scenarios produces the output that it contains.
 * After an intended change, run `mpreg sim run test/tools/simulator/scenarios/*.txt --update`.
 */
import { readdirSync, readFileSync } from 'node:fs'
import { join } from 'node:path'
import { describe, expect, it } from 'vitest'
import { connectWith } from '../../../src/client.ts'
import { runScenario } from '../../../src/tools/sim/index.ts'

const folder = join(import.meta.dirname, 'scenarios')
const deps: Parameters<typeof runScenario>[0] = {
  connect: (dial, options) => connectWith(dial, { ...options, raiseRemoteFailures: true }),
}

describe('scenarios', () => {
  for (const file of readdirSync(folder).sort()) {
    it(file.replace('.txt', '').replaceAll('-', ' '), async () => {
      const text = readFileSync(join(folder, file), 'utf8')
      const { blocks, text: actual } = await runScenario(deps, text)
      expect(blocks.length).toBeGreaterThan(0)
      expect(actual).toBe(text)
    })
  }

  it('show the error of a command in its output', async () => {
    const { text } = await runScenario(
      deps,
      'frobnicate\n----\n\nfabric 1\ncall n0 nothing\ncall n7 echo\n----\n',
    )
    expect(text).toBe(`frobnicate
----
unusable: there is no fabric yet: begin with 'fabric <nodes>'

fabric 1
call n0 nothing
call n7 echo
----
error command_not_found: Command not found: nothing: no node registers 'nothing'
error there is no node 7 in a fabric of 1
`)
  })

  it('keep comments and empty lines, and are rejected if commands have no output section', async () => {
    const text = '# why\n\nfabric 1\n----\n\n# the end\n'
    expect((await runScenario(deps, text)).text).toBe(text)
    await expect(runScenario(deps, 'fabric 1\n')).rejects.toThrow(/line 1/)
  })

  it('may have trailing spaces', async () => {
    const { ok, text } = await runScenario(deps, 'fabric 1 \npeers \n---- \nn0: - \n')
    expect({ ok, text }).toEqual({ ok: true, text: 'fabric 1\npeers\n----\nn0: -\n' })
  })

  it('without a command are rejected, as is an empty file', async () => {
    await expect(runScenario(deps, '')).rejects.toThrow(/no commands/)
    await expect(runScenario(deps, '# why\n')).rejects.toThrow(/no commands/)
  })
})
