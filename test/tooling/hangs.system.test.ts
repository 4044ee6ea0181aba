/** Runs the project's test command on files that hang in ways that Vitest cannot time out. */
import { mkdirSync, mkdtempSync, readFileSync, rmSync, symlinkSync, writeFileSync } from 'node:fs'
import { tmpdir } from 'node:os'
import path from 'node:path'
import { describe, expect, it, onTestFinished } from 'vitest'
import { root } from '../../scripts/bootstrap.mjs'
import { type Running, startProgram } from '../support/run-mpreg.ts'

const HANGS = {
  loop: ["it('passes', () => {}); it('spins', () => { for (;;); })", ' > spins'],
  microtasks: [
    "describe('a', () => it('spins', async () => { for (;;) await 0 }))",
    ' > a > spins',
  ],
  hook: ["beforeAll(() => { for (;;); }); it('passes', () => {})", ', in a hook'],
  import: ['await new Promise(() => setInterval(() => {}, 1000))', ', while it is imported'],
} as const

describe('a test run', () => {
  it.for(Object.entries(HANGS))('names a hang, and fails: %s', async ([, [code, place]]) => {
    const { code: exitCode, stdout } = await start(code, { TEST_HANG_SECONDS: '4' }).finished
    expect(stdout).toMatch(new RegExp(`^Hangs for \\d+ s: \\S+one.long.test.ts${place}$`, 'm'))
    expect(stdout).toMatch(/\n\d+ passed, [1-9] failed, \d+ skipped\n$/)
    expect(exitCode).toBe(1)
  })

  it('leaves a test that waits to its own timeout, and records its processor time', async () => {
    const times = path.join(temporaryFolder(), 'times.txt')
    const child = "'while (process.cpuUsage().user < 500_000);'"
    const code = `import { execFile } from 'node:child_process'
      it('waits', { timeout: 0 }, async () => {
        await new Promise((resolve) => execFile(process.execPath, ['-e', ${child}], resolve))
        await new Promise((resolve) => setTimeout(resolve, 6_000))
      })`
    const { stdout } = await start(code, { TEST_HANG_SECONDS: '4', TEST_TIMES: times }).finished
    expect(stdout).toMatch(/\n1 passed, 0 failed, 0 skipped\n$/)
    const [, seconds] = /^(\S+)\t\S+\tfile\t/m.exec(readFileSync(times, 'utf8')) ?? []
    expect(Number(seconds)).toBeGreaterThanOrEqual(process.platform === 'linux' ? 0.45 : 0)
  })

  it('names the tests that are running when it is interrupted', async () => {
    const run = start("it('waits', { timeout: 0 }, () => new Promise(() => console.log('begun')))")
    await run.printed(/begun/)
    run.process.kill('SIGTERM')
    expect((await run.finished).stdout).toMatch(/^Interrupted: \S+one.long.test.ts > waits$/m)
  })
})

function start(code: string, env: Record<string, string> = {}): Running {
  const folder = temporaryFolder()
  mkdirSync(path.join(folder, 'test'))
  symlinkSync(path.join(root, 'node_modules'), path.join(folder, 'node_modules'))
  writeFileSync(path.join(folder, 'package.json'), '{ "type": "module" }')
  const imports = "import { beforeAll, describe, it } from 'vitest'"
  writeFileSync(path.join(folder, 'test', 'one.long.test.ts'), `${imports}\n${code}\n`)
  const args = ['--long', `--dir=${folder}`, '--testTimeout=1000']
  const run = startProgram(path.join(root, 'scripts', 'test.ts'), args, env)
  onTestFinished(() => void run.process.kill())
  return run
}

function temporaryFolder(): string {
  const folder = mkdtempSync(path.join(tmpdir(), 'mpreg-hangs-'))
  onTestFinished(() => rmSync(folder, { recursive: true, force: true }))
  return folder
}
