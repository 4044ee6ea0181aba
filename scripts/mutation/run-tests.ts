/** Runs a selection of tests once, with or without a planted fault, within a time limit. */
import { spawn } from 'node:child_process'
import { once } from 'node:events'
import { mkdtempSync, readFileSync, rmSync, writeFileSync } from 'node:fs'
import { tmpdir } from 'node:os'
import path from 'node:path'
import { pathToFileURL } from 'node:url'
import { root } from '../bootstrap.mjs'
import { killProcessGroup } from '../process-group.ts'
import { applyMutant, type Mutant } from './mutants.ts'

export const LIMIT_SECONDS = 20

export interface TestRun {
  readonly verdict: 'passed' | 'failed' | 'timed out'
  readonly seconds: number
  readonly output: string
}

/** @param tests Patterns of test paths, as Vitest takes them. */
export async function runTests(tests: readonly string[], mutant?: Mutant): Promise<TestRun> {
  const folder = mkdtempSync(path.join(tmpdir(), 'mpreg-mutant-'))
  const began = performance.now()
  const child = spawn(
    process.execPath,
    ['node_modules/vitest/vitest.mjs', 'run', '--bail=1', '--maxWorkers=2', ...tests],
    {
      cwd: root,
      env: { ...process.env, ...(mutant && plant(mutant, folder)) },
      stdio: ['ignore', 'pipe', 'pipe'],
      detached: process.platform !== 'win32',
    },
  )
  let output = ''
  for (const stream of [child.stdout, child.stderr]) {
    stream.on('data', (chunk: Buffer) => {
      output += chunk
    })
  }
  const kill = (): void => killProcessGroup(child, 'SIGKILL')
  const limit = AbortSignal.timeout(LIMIT_SECONDS * 1000)
  limit.addEventListener('abort', kill)
  process.once('exit', kill)
  const [code] = await once(child, 'exit')
  limit.removeEventListener('abort', kill)
  process.off('exit', kill)
  // A run that stops at its first failure can leave nodes behind.
  kill()
  rmSync(folder, { recursive: true, force: true, maxRetries: 5 })
  const failure = limit.aborted ? 'timed out' : 'failed'
  const seconds = (performance.now() - began) / 1000
  return { verdict: code === 0 ? 'passed' : failure, seconds, output }
}

/** Returns the environment variables under which processes load the mutated file. */
function plant(mutant: Mutant, folder: string): NodeJS.ProcessEnv {
  const file = path.resolve(root, mutant.file)
  const description = path.join(folder, 'mutant.json')
  const source = applyMutant(readFileSync(file, 'utf8'), mutant)
  writeFileSync(description, JSON.stringify({ url: pathToFileURL(file).href, source }))
  const preload = new URL('./plant-mutant.mjs', import.meta.url).href
  return {
    MPREG_TEST_MUTANT: description,
    NODE_OPTIONS: `${process.env.NODE_OPTIONS ?? ''} --import=${preload}`.trim(),
  }
}
