/** Runs the project's test command in a small repository, whose tests note that they have run. */
import { execFileSync } from 'node:child_process'
import {
  cpSync,
  mkdirSync,
  mkdtempSync,
  readFileSync,
  rmSync,
  symlinkSync,
  writeFileSync,
} from 'node:fs'
import { tmpdir } from 'node:os'
import path from 'node:path'
import { expect, it, onTestFinished, vi } from 'vitest'
import { root } from '../../scripts/bootstrap.mjs'
import { startProgram } from '../support/run-mpreg.ts'

function repository() {
  const base = mkdtempSync(path.join(tmpdir(), 'mpreg-resuming-'))
  onTestFinished(() => rmSync(base, { recursive: true, force: true }))
  // The packages are in the parent folder, so that the repository has a cache of its own.
  symlinkSync(path.join(root, 'node_modules'), path.join(base, 'node_modules'))
  const folder = path.join(base, 'repository')
  for (const name of ['src', 'node_modules'])
    mkdirSync(path.join(folder, name), { recursive: true })
  symlinkSync(path.join(root, 'node_modules/vitest'), path.join(folder, 'node_modules/vitest'))
  for (const name of [
    'scripts',
    '.gitignore',
    'package.json',
    'package-lock.json',
    'vitest.config.ts',
  ])
    cpSync(path.join(root, name), path.join(folder, name), { recursive: true })
  execFileSync('git', ['init', '--quiet'], { cwd: folder })
  const log = path.join(base, 'ran')
  const write = (name: string, text: string) => writeFileSync(path.join(folder, name), text)

  function writeTest(name: string, body = ''): void {
    const code = `import { appendFileSync } from 'node:fs'
      import { it } from 'vitest'
      const log = ${JSON.stringify(log)}
      it('runs', async () => { appendFileSync(log, '${name}'); ${body} })`
    write(`src/${name}.test.ts`, code)
  }
  function start(args: string[], env: NodeJS.ProcessEnv = {}) {
    writeFileSync(log, '')
    const own = { CI: '', NODE_OPTIONS: '', ...env }
    const running = startProgram(path.join(folder, 'scripts/test.ts'), args, own)
    onTestFinished(() => void running.process.kill())
    return running
  }
  const ran = () => readFileSync(log, 'utf8')
  async function run(args: string[] = [], env?: NodeJS.ProcessEnv) {
    const { code, stderr, stdout } = await start(args, env).finished
    const order = ran()
    const last = stdout.trimEnd().split('\n').at(-1)
    return { code, last, order, ran: [...order].sort().join(''), stderr }
  }
  for (const name of 'abc') writeTest(name)
  return { ran, run, start, write, writeTest }
}

const GREEN = { code: 0, last: '3 passed, 0 failed, 0 skipped' }

it('resumes only while the code is the same, and never in CI', async () => {
  const { run, write, writeTest } = repository()
  expect(await run(['--resume'])).toMatchObject({ ...GREEN, ran: 'abc' })
  expect(await run(['--resume'])).toMatchObject({ ...GREEN, ran: '' })
  writeTest('b', 'await 0')
  expect(await run(['--resume'])).toMatchObject({ ...GREEN, ran: 'b' })
  expect(await run(['--resume', '--failed'], { CI: 'true' })).toMatchObject({ ran: 'abc' })
  write('src/product.ts', '')
  expect(await run(['--resume'])).toMatchObject({ ...GREEN, ran: 'abc' })
})

it.for([
  ['fails', 'throw new Error()'],
  ['leaves a rejection', 'Promise.reject(new Error()); await new Promise(setImmediate)'],
  ['kills its worker', "process.kill(process.pid, 'SIGKILL')"],
])('remembers a file that %s', async ([, body]) => {
  const { run, writeTest } = repository()
  writeTest('c', body)
  expect(await run(['c.test'])).toMatchObject({ code: 1 })
  expect(await run(['--failed'])).toMatchObject({ code: 1, ran: 'c' })
})

it('runs an earlier failure first, even after a run that left out its test', async () => {
  const { run, write, writeTest } = repository()
  write('scripts/testing/recorded-times.tsv', 'src/c.test.ts\t0.01\t0.01\n')
  writeTest('c', 'throw new Error()')
  expect(await run()).toMatchObject({ code: 1, last: '2 passed, 1 failed, 0 skipped' })
  await run(['-t', 'another title'])
  writeTest('c')
  expect(await run()).toMatchObject({ ...GREEN, order: expect.stringMatching(/^c..$/) })
  expect(await run(['--failed'])).toMatchObject({ code: 0, ran: '' })
})

it('repeats a failure with its seed, also among all cases', async () => {
  const { run, writeTest } = repository()
  writeTest('c', "if (process.env.SWEEP_SEED === '7') throw new Error()")
  expect(await run([], { SWEEP_SEED: '7' })).toMatchObject({ code: 1 })
  expect(await run(['--failed'], { SWEEP_SEED: undefined })).toMatchObject({ code: 1, ran: 'c' })
  writeTest('c')
  expect(await run(['--failed', '.test'])).toMatchObject({ code: 0, ran: 'c' })
  expect(await run(['--failed'])).toMatchObject({ code: 0, ran: '' })
})

it('ends its tests when it is killed', async () => {
  const { ran, start, writeTest } = repository()
  writeTest('c', "appendFileSync(log, ' ' + process.ppid); await new Promise(() => {})")
  const running = start(['c.test', '--testTimeout=600000'])
  await expect.poll(ran).toMatch(/^c \d+$/)
  running.process.kill('SIGKILL')
  const vitest = Number(ran().slice(2))
  await vi.waitFor(() => expect(() => process.kill(vitest, 0)).toThrow('ESRCH'), 30_000)
})

it('keeps the results of a run that is interrupted', async () => {
  const { run, start, write, writeTest } = repository()
  write('scripts/testing/recorded-times.tsv', 'src/c.test.ts\t0.01\t0.01\n')
  writeTest('c', 'while (process.env.WAITS) await new Promise((go) => setTimeout(go, 100))')
  const running = start([], { WAITS: '1' })
  await expect
    .poll(async () => (await start(['--resume', '--list']).finished).stdout)
    .toBe('src/c.test.ts\n')
  running.process.kill('SIGTERM')
  await running.finished
  expect(await run(['--resume'])).toMatchObject({ ...GREEN, ran: 'c' })
})

it('runs each file in one of the shards', async () => {
  const { run } = repository()
  expect(await run(['--shard=1/2'])).toMatchObject({ code: 0, ran: 'ac' })
  expect(await run(['--shard', '2/2'])).toMatchObject({ code: 0, ran: 'b' })
})

it('takes patterns after options of Vitest, and blames no file for a mistyped option', async () => {
  const { run } = repository()
  expect(await run(['a.test', '-t', 'runs', 'c.test'])).toMatchObject({ code: 0, ran: 'ac' })
  expect(await run(['--resum'])).toMatchObject({ code: 1, last: '0 passed, 1 failed, 0 skipped' })
  expect(await run(['--help'])).toMatchObject({ code: 0, ran: '' })
})
