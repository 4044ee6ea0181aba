/**
 * A Redis server for one benchmark run. It requires `redis-server` to be installed (Debian:
 * `apt-get install redis-server`).
 */
import { spawn } from 'node:child_process'
import { mkdtempSync, rmSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { freePorts } from '../src/tools/testing/free-ports.ts'

export interface RedisServer {
  readonly port: number
  readonly pid: number
  stop(): Promise<void>
}

/**
 * @param appendFsync How often the append-only file is synced to disk. `never` disables the file.
 * @returns The server, or undefined if `redis-server` is not on the search path.
 */
export async function startRedis(
  appendFsync: 'everysec' | 'always' | 'never',
): Promise<RedisServer | undefined> {
  const [port] = (await freePorts(1)) as [number]
  const folder = mkdtempSync(join(tmpdir(), 'mpreg-redis-'))
  const place = ['--bind', '127.0.0.1', '--port', String(port), '--dir', folder]
  const file =
    appendFsync === 'never'
      ? ['--appendonly', 'no']
      : ['--appendonly', 'yes', '--appendfsync', appendFsync]
  const server = spawn('redis-server', [...place, '--save', '', ...file], {
    stdio: ['ignore', 'pipe', 'inherit'],
  })
  const gone = new Promise<void>((resolve) => {
    server.once('exit', () => resolve())
    server.once('error', () => resolve())
  })
  const isReady = await new Promise<boolean>((resolve) => {
    void gone.then(() => resolve(false))
    server.stdout.on('data', (text: Buffer) => {
      if (text.includes('Ready to accept connections')) resolve(true)
    })
  })
  async function stop(): Promise<void> {
    server.kill('SIGTERM')
    await gone
    rmSync(folder, { recursive: true, force: true })
  }
  if (isReady) return { port, pid: server.pid as number, stop }
  rmSync(folder, { recursive: true, force: true })
  return undefined
}
