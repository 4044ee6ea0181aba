/**
 * Manages the child processes of `npm start`, one per node. Their data on disk is removed when this
 * process exits.
 */
import { type ChildProcess, fork } from 'node:child_process'
import { randomBytes } from 'node:crypto'
import { mkdtempSync, rmSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { fileURLToPath } from 'node:url'
import { TOUR_ROLES, type TourNode } from './clusters.ts'
import type { TourNodeReady } from './node.ts'

/** How long a node gets to stop cleanly before its process is killed. */
const STOP_GRACE_MS = 5_000

interface Running {
  readonly child: ChildProcess
  readonly url: string
  readonly exited: Promise<void>
}

const ENTRY = fileURLToPath(
  new URL(import.meta.url.endsWith('.ts') ? './node.ts' : './node.js', import.meta.url),
)

export class TourFabric {
  /** The monitoring token of all nodes, which their stack traces and a change of their log need. */
  readonly token: string = randomBytes(16).toString('hex')
  readonly #running = new Map<TourNode, Running>()
  readonly #directory = mkdtempSync(join(tmpdir(), 'mpreg-tour-'))

  constructor() {
    process.once('exit', () => rmSync(this.#directory, { recursive: true, force: true }))
  }

  /** Starts a node that joins the others. */
  async start(name: TourNode): Promise<TourNodeReady> {
    const seed = TOUR_ROLES[name].seeds
      .map((other) => this.#running.get(other)?.url)
      .find((url) => url !== undefined)
    const child = fork(ENTRY, [name, this.#directory, ...(seed === undefined ? [] : [seed])], {
      env: { ...process.env, MPREG_MONITORING_TOKEN: this.token },
    })
    const exited = new Promise<void>((resolve) => child.once('exit', () => resolve()))
    const ready = await new Promise<TourNodeReady>((resolve, reject) => {
      child.once('message', (message) => resolve(message as TourNodeReady))
      child.once('exit', (code) =>
        reject(new Error(`node ${name} ended with code ${code} before it was ready`)),
      )
    })
    this.#running.set(name, { child, url: ready.url, exited })
    return ready
  }

  /** Kills a node, as a crash would. */
  kill(name: TourNode): Promise<void> {
    return this.#end(name, 'SIGKILL')
  }

  /** Stops a node gracefully, so that it announces its departure. */
  leave(name: TourNode): Promise<void> {
    return this.#end(name, 'SIGTERM')
  }

  urlOf(name: TourNode): string {
    const node = this.#running.get(name)
    if (node === undefined) throw new Error(`node ${name} is not running`)
    return node.url
  }

  async stop(): Promise<void> {
    await Promise.all([...this.#running.keys()].reverse().map((name) => this.leave(name)))
  }

  async #end(name: TourNode, signal: NodeJS.Signals): Promise<void> {
    const node = this.#running.get(name)
    if (node === undefined) return
    this.#running.delete(name)
    node.child.kill(signal)
    const impatience = setTimeout(() => node.child.kill('SIGKILL'), STOP_GRACE_MS)
    await node.exited
    clearTimeout(impatience)
  }
}
