/** Starts the real servers that the drivers talk to. */
import { execFile, spawn } from 'node:child_process'
import { once } from 'node:events'
import { mkdtempSync, rmSync } from 'node:fs'
import { tmpdir, userInfo } from 'node:os'
import { join } from 'node:path'
import { promisify } from 'node:util'
import {
  createPostgresServer,
  freePort,
  isPostgresNeeded,
} from '../../node/storage/postgres-server.ts'
import { findProgram, lacksProgram } from '../../support/installed-programs.ts'

export interface Urls {
  readonly postgres: string
  readonly redis: string
  readonly mysql: string
}

export const lacksServers =
  !isPostgresNeeded || lacksProgram('redis-server') || lacksProgram('mariadb-install-db')

export async function startServers() {
  const folder = mkdtempSync(join(tmpdir(), 'mpreg-drivers-'))
  const postgres = await createPostgresServer()
  await postgres.start()
  const redisPort = await freePort()
  const stopRedis = await serve('redis-server', 'Ready to accept connections', [
    ...['--bind', '127.0.0.1', '--port', String(redisPort), '--dir', folder, '--save', ''],
  ])
  const data = [
    '--no-defaults',
    `--datadir=${join(folder, 'mysql')}`,
    `--user=${userInfo().username}`,
    '--innodb-log-file-size=4M',
    // A server that starts deletes the temporary tables of all others in this folder.
    `--tmpdir=${folder}`,
  ]
  await promisify(execFile)('mariadb-install-db', [
    ...data,
    '--auth-root-authentication-method=normal',
  ])
  const mysqlPort = await freePort()
  const stopMysql = await serve(
    findProgram('mariadbd') ?? '/usr/sbin/mariadbd',
    'ready for connections',
    [...data, '--bind-address=127.0.0.1', `--port=${mysqlPort}`, `--socket=${join(folder, 's')}`],
  )
  const urls: Urls = {
    postgres: postgres.url,
    redis: `redis://127.0.0.1:${redisPort}`,
    mysql: `mysql://root@127.0.0.1:${mysqlPort}/test`,
  }
  async function stop(): Promise<void> {
    await Promise.all([postgres.dispose(), stopRedis(), stopMysql()])
    rmSync(folder, { recursive: true, force: true })
  }
  return { urls, stop }
}

/** Starts a program, waits for a line of its output, and returns the function that kills it. */
export async function serve(program: string, readyLine: string, args: readonly string[]) {
  const server = spawn(program, args, { stdio: ['ignore', 'pipe', 'pipe'] })
  const exited = once(server, 'exit')
  let output = ''
  await new Promise<void>((resolve, reject) => {
    exited.then(() => reject(new Error(`${program} has ended: ${output}`)), reject)
    for (const stream of [server.stdout, server.stderr])
      stream.on('data', (text) => {
        output += text
        if (output.includes(readyLine)) resolve()
      })
  })
  return async () => {
    server.kill('SIGKILL')
    await exited
  }
}
