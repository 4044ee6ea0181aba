/** Runs a node in a process of its own, so that a test can kill it. */
import { type ChildProcess, spawn } from 'node:child_process'
import { once } from 'node:events'
import { fileURLToPath } from 'node:url'
import type { SettingsInput } from '../../src/node/app/index.ts'
import type { Request } from './actor-process.ts'

const PROGRAM = fileURLToPath(new URL('./actor-process.ts', import.meta.url))

type Ask = (of: Request['of'], method: string, ...args: readonly unknown[]) => Promise<unknown>

export interface Actor {
  /** The URL of the most recently started node. */
  readonly url: string
  readonly monitoringUrl: string
  start(settings: SettingsInput): Promise<void>
  ask: Ask
  end(signal?: NodeJS.Signals): Promise<void>
}

/** @param entry The URL of the module that `import 'mpreg'` resolves to. */
export async function startActor(entry: string): Promise<Actor> {
  const child = spawn(process.execPath, [PROGRAM, entry], {
    stdio: ['ignore', 'inherit', 'inherit', 'ipc'],
  })
  const exited = once(child, 'exit')
  const ask = asking(child)
  await Promise.race([
    once(child, 'message'),
    exited.then(([code]) => Promise.reject(new Error(`${entry} ended with ${code}`))),
  ])
  return actorOf(ask, async (signal = 'SIGKILL') => {
    child.kill(signal)
    await exited
  })
}

function actorOf(ask: Ask, end: Actor['end']): Actor {
  const at = { url: '', monitoringUrl: '' }
  return {
    get url() {
      return at.url
    },
    get monitoringUrl() {
      return at.monitoringUrl
    },
    start: async (settings) => void Object.assign(at, await ask('program', 'start', settings)),
    ask,
    end,
  }
}

function asking(child: ChildProcess): Ask {
  const open = new Map<number, { resolve(value: unknown): void; reject(error: Error): void }>()
  let asked = 0
  child.on('message', (message) => {
    const { error, id, value } = message as { id?: number; value?: unknown; error?: string }
    if (id === undefined) return
    const waiting = open.get(id)
    open.delete(id)
    if (error === undefined) waiting?.resolve(value)
    else waiting?.reject(new Error(error))
  })
  child.once('exit', () => {
    for (const { reject } of open.values()) reject(new Error('the process has ended'))
    open.clear()
  })
  return (of, method, ...args) =>
    new Promise((resolve, reject) => {
      const id = asked++
      open.set(id, { resolve, reject })
      child.send({ id, of, method, args })
    })
}
