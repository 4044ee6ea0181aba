/** Runs one node in its own process, with a connection to each of its entry points. */
import { type ChildProcess, fork } from 'node:child_process'
import { mkdtemp, rm, writeFile } from 'node:fs/promises'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { fileURLToPath } from 'node:url'
import { type Client, connect } from '../../../src/client-node.ts'
import { createRealEnv, silentLog } from '../../../src/core/base/index.ts'
import { type Connection, createSocketNetwork } from '../../../src/core/transport/index.ts'
import { freePorts } from '../../../src/tools/testing/free-ports.ts'
import { type Json, ScriptedPeer } from '../interop/scripted-peer.ts'
import type { Question } from './guarded-node.ts'

export type Door = 'WebSocket' | 'TCP' | 'peer'

export interface Border {
  /**
   * Sends a frame. Resolves when the node has answered it or, if the frame gets no answer, has
   * processed it.
   */
  frame(door: Door, text: string): Promise<void>
  /** Returns a recorded frame of another node, rewritten as if the linked peer had sent it. */
  recorded(name: string): Json
  http(path: string, init?: RequestInit): Promise<void>
  /** Makes the node read a settings file with this text. */
  settings(extension: 'toml' | 'json', text: string): Promise<void>
  /** Another client of the same node. */
  readonly neighbour: Client
  /** Returns the processor time that the node has used so far. */
  cpuMs(): Promise<number>
  /** Returns the bytes that the node holds after garbage collection. */
  heapBytes(): Promise<number>
  readonly isAlive: boolean
  close(): Promise<void>
}

/**
 * A connection is replaced after this many frames, because a node answers only a limited number of
 * invalid frames per connection.
 */
const FRAMES_A_CONNECTION = 200

export async function openBorder(execArgv: readonly string[] = []): Promise<Border> {
  const child = fork(fileURLToPath(new URL('./guarded-node.ts', import.meta.url)), {
    execArgv: ['--expose-gc', ...execArgv],
  })
  const { endpoints, monitoringUrl } = await new Promise<{
    endpoints: string[]
    monitoringUrl: string
  }>((resolve, reject) => {
    child.once('message', (message) =>
      resolve(message as { endpoints: string[]; monitoringUrl: string }),
    )
    child.once('exit', (code) => reject(new Error(`the node ended with ${code}`)))
  })
  const [url = '', tcpUrl = ''] = endpoints
  const ask = asking(child)
  const folder = await mkdtemp(join(tmpdir(), 'mpreg-border-'))
  const env = createRealEnv({ log: silentLog })
  const network = createSocketNetwork({ env })
  const neighbour = await connect(url)

  const [port = 0] = await freePorts(1)
  const peer = new ScriptedPeer({ env, network, port, clusterId: 'default-cluster' })
  await peer.listen()
  const greeting = JSON.stringify({ ...peer.recorded('status', url), u: 'greeting' })

  const doors = new Map<Door, Wire>()
  async function wireOf(door: Door): Promise<Wire> {
    const known = doors.get(door)
    if (known !== undefined && known.sent < FRAMES_A_CONNECTION && known.connection.isOpen)
      return known
    known?.connection.close()
    const wire = new Wire(
      await network.dial(door === 'TCP' ? tcpUrl : url, {
        kind: door === 'peer' ? 'internal' : 'client',
      }),
    )
    doors.set(door, wire)
    if (door === 'peer') await wire.ask(greeting, 'greeting')
    return wire
  }

  let files = 0
  return {
    neighbour,
    async frame(door, text) {
      const wire = await wireOf(door)
      await wire.deal(text)
    },
    recorded: (name) => peer.recorded(name, url),
    async http(path, init) {
      const response = await fetch(`${monitoringUrl}${path}`, init).catch(() => undefined)
      await response?.arrayBuffer().catch(() => undefined)
    },
    async settings(extension, text) {
      const path = join(folder, `${++files % 2}.${extension}`)
      await writeFile(path, text)
      await ask({ ask: 'settings', path })
    },
    cpuMs: () => ask({ ask: 'cpu' }),
    heapBytes: () => ask({ ask: 'heap' }),
    get isAlive() {
      return child.exitCode === null && child.signalCode === null
    },
    async close() {
      await neighbour.close()
      for (const { connection } of doors.values()) connection.close()
      await peer.stop()
      const exited = new Promise((resolve) => child.once('exit', resolve))
      if (child.connected) child.disconnect()
      if (child.exitCode === null) await exited
      await rm(folder, { recursive: true })
    },
  }
}

/** A connection that sends one frame at a time and waits until the node has processed it. */
class Wire {
  readonly connection: Connection
  sent = 0
  #awaited: { readonly u: string; resolve(): void } | undefined

  constructor(connection: Connection) {
    this.connection = connection
    const done = (): void => this.#awaited?.resolve()
    connection.attach({
      message: (text) => {
        if (
          this.#awaited !== undefined &&
          text.includes(`"u":"${this.#awaited.u}"`, text.length - 200)
        )
          done()
      },
      malformed: done,
      close: done,
    })
  }

  ask(text: string, u: string): Promise<void> {
    return new Promise((resolve) => {
      this.#awaited = { u, resolve }
      this.connection.send(text)
    })
  }

  /**
   * Sends a frame followed by a marker call. The node reads the frames of a connection in order, so
   * the reply to the marker shows that it has read the frame.
   */
  async deal(text: string): Promise<void> {
    this.sent++
    this.connection.send(text)
    const u = `mark${this.sent}`
    await this.ask(`{"role":"rpc","cmds":[{"name":"a","fun":"add","args":[1,2]}],"u":"${u}"}`, u)
  }
}

function asking(child: ChildProcess): (question: Omit<Question, 'id'>) => Promise<number> {
  const waiting = new Map<number, { resolve(value: number): void; reject(error: Error): void }>()
  let id = 0
  child.on('message', (message: { id: number; value: number }) => {
    waiting.get(message.id)?.resolve(message.value)
    waiting.delete(message.id)
  })
  child.once('exit', (code, signal) => {
    for (const { reject } of waiting.values())
      reject(new Error(`the node ended with ${code ?? signal}`))
  })
  return (question) =>
    new Promise((resolve, reject) => {
      waiting.set(++id, { resolve, reject })
      child.send({ ...question, id })
    })
}
