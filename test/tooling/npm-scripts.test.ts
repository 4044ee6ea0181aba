import { type ChildProcessByStdio, spawn } from 'node:child_process'
import { once } from 'node:events'
import path from 'node:path'
import { createInterface } from 'node:readline'
import type { Readable } from 'node:stream'
import { afterEach, beforeEach, describe, expect, it } from 'vitest'
import { root } from '../../scripts/bootstrap.mjs'
import { type PlantedTree, plantTree } from './planted-tree.ts'

/** A script that prints its process id, and then `bye` when it receives SIGTERM. */
const patient = `
process.on('SIGTERM', () => { console.log('bye'); process.exit(7) })
console.log(process.pid)
setInterval(() => {}, 1000)
`
const runner = path.join(root, 'scripts/run.mjs')

describe.skipIf(process.platform === 'win32')('a script of npm', () => {
  let tree: PlantedTree
  let started: ChildProcessByStdio<null, Readable, null> | undefined
  beforeEach(() => {
    tree = plantTree({
      'patient.ts': patient,
      'fails.ts': 'process.exitCode = 5\n',
      'shows.ts': "console.log(process.versions.node, process.argv.slice(2).join('+'))\n",
    })
  })
  afterEach(() => {
    started?.kill('SIGKILL')
    tree.remove()
  })

  const start = (command: string, ...args: string[]) => {
    started = spawn(command, args, { stdio: ['ignore', 'pipe', 'inherit'] })
    const lines = createInterface({ input: started.stdout })[Symbol.asyncIterator]()
    return {
      process: started,
      ended: once(started, 'exit'),
      nextLine: async () => (await lines.next()).value as string | undefined,
    }
  }
  const launch = (file: string, ...args: string[]) =>
    start(process.execPath, runner, path.join(tree.folder, file), ...args)

  it("runs the file on the user's Node.js with its arguments", async () => {
    const { nextLine, ended } = launch('shows.ts', 'a', 'b')
    expect(await nextLine()).toBe(`${process.versions.node} a+b`)
    expect(await ended).toEqual([0, null])
  })

  it('exits with the exit code of the file', async () => {
    expect(await launch('fails.ts').ended).toEqual([5, null])
  })

  it('exits when the shell that started it is gone, as after a SIGTERM to npm', async () => {
    const command = `'${process.execPath}' '${runner}' '${path.join(tree.folder, 'patient.ts')}'; true`
    const { process: shell, nextLine } = start('sh', '-c', command)
    await nextLine()
    shell.kill('SIGKILL')
    expect(await nextLine()).toBe('bye')
  })
})
