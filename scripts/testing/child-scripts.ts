/** Runs the scripts of a test run as child processes, and measures them. */
import { type ChildProcess, type StdioOptions, spawn } from 'node:child_process'
import { root } from '../bootstrap.mjs'
import { killProcessGroup } from '../process-group.ts'
import { colour } from './output.ts'
import { endedChildrenMs } from './processor-time.ts'

export interface Outcome {
  readonly ok: boolean
  readonly clockMs: number
  readonly processorMs: number
  readonly output: string
}

export interface RunOptions {
  readonly mode: 'collect' | 'show'
  readonly variables?: NodeJS.ProcessEnv
  /** Says, when the script has ended, whether to kill the processes that it has left behind. */
  readonly endsGroup?: () => boolean
}

/** A child has its own process group, so a SIGKILL for that of the run does not reach it. */
const FOLLOW_PARENT = new URL('../follow-parent.mjs', import.meta.url).href

const running = new Set<ChildProcess>()
/** The processor time of the children whose end has been handled. */
let countedMs = 0

/**
 * Runs a script in a child process. Each child gets its own process group, because some tools are
 * launchers, and killing only the launcher would leave the real program running.
 */
export function runNode(
  args: readonly string[],
  { mode, variables = {}, endsGroup }: RunOptions,
): Promise<Outcome> {
  const began = performance.now()
  const env = {
    ...process.env,
    ...(colour ? { FORCE_COLOR: '1' } : { NO_COLOR: '1', FORCE_COLOR: undefined }),
    ...variables,
  }
  const stdio: StdioOptions = mode === 'show' ? 'inherit' : ['ignore', 'pipe', 'pipe']
  const child = spawn(process.execPath, ['--import', FOLLOW_PARENT, ...args], {
    cwd: root,
    env,
    stdio,
    detached: process.platform !== 'win32',
  })
  running.add(child)
  let childMs = 0
  child.on('exit', () => {
    // The kernel adds a child's time to a total when the child ends.
    childMs = endedChildrenMs() - countedMs
    countedMs += childMs
    if (endsGroup?.()) killProcessGroup(child, 'SIGKILL')
  })
  let output = ''
  const collect = (chunk: Buffer): void => {
    output += chunk
  }
  child.stdout?.on('data', collect)
  child.stderr?.on('data', collect)
  return new Promise((resolve) => {
    const end = (ok: boolean): void => {
      running.delete(child)
      resolve({ ok, clockMs: performance.now() - began, processorMs: childMs, output })
    }
    child.on('error', (error) => {
      output += error.message
      end(false)
    })
    child.on('close', (code) => end(code === 0))
  })
}

export function signalChildren(signal: NodeJS.Signals): void {
  for (const child of running) killProcessGroup(child, signal)
}
