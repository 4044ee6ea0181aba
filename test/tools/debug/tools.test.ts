/** Tests the table of debug tools and the ways to invoke them. */
import { readdirSync, statSync } from 'node:fs'
import path from 'node:path'
import { describe, expect, it } from 'vitest'
import { root } from '../../../scripts/bootstrap.mjs'
import { debugTools } from '../../../src/tools/debug/tools.ts'
import { mpreg, startProgram } from '../../support/run-mpreg.ts'

const folder = path.join(root, 'tools/debug')

describe('the tools of the debug suite', () => {
  it('are also available as scripts in tools/debug, under the names used in the guide', async () => {
    const programs = readdirSync(folder).filter(
      (name) => !name.includes('.') && statSync(path.join(folder, name)).isFile(),
    )
    const names = debugTools
      .flatMap(({ aliases = [], name }) => [name, ...aliases])
      .map((name) => name.replaceAll('-', '_'))
    expect(programs.sort()).toEqual(names.sort())
    for (const name of programs)
      expect(statSync(path.join(folder, name)).mode & 0o111, name).not.toBe(0)
    const { code, stderr } = await startProgram(path.join(folder, 'pytest_log_digest'), [
      '--log',
      'none.log',
    ]).finished
    expect({ code, stderr }).toEqual({ code: 2, stderr: 'missing_log=none.log\n' })
  })

  it('have a launcher for Python under each name', () => {
    const launchers = readdirSync(folder).filter((name) => name.endsWith('.py'))
    const names = debugTools.map(({ name }) => `${name.replaceAll('-', '_')}.py`)
    expect(launchers.sort()).toEqual(names.sort())
  })

  it.each(['pytest_log_digest', 'pytest_log_digest.py', 'tools/debug/pytest_log_digest.py'])(
    'answer to the name of their file: %s',
    async (name) => {
      const { code, stderr } = await mpreg(['debug', name, '--log', 'none.log'])
      expect({ code, stderr }).toEqual({ code: 2, stderr: 'missing_log=none.log\n' })
    },
  )

  it('report a missing manifest', async () => {
    const { code, stderr, stdout } = await mpreg([
      'debug',
      'vitest-evidence-harness',
      '--manifest',
      'none.json',
    ])
    expect({ code, stdout, stderr }).toEqual({
      code: 2,
      stdout: '',
      stderr: 'Argument error: none.json does not exist\n',
    })
  })

  it.each(debugTools.map(({ name }) => name))(
    '--help explains %s, with an example',
    async (name) => {
      const { code, stdout } = await mpreg(['debug', name, '--help'])
      expect(code).toBe(0)
      expect(stdout).toContain(`Example:\n  $ mpreg debug ${name} `)
      expect(stdout).toContain('--output-json <file>')
    },
  )
})
