/** Starts a real nginx with its default buffers, for the duration of a test. */
import { spawn } from 'node:child_process'
import { once } from 'node:events'
import { mkdtemp, rm, writeFile } from 'node:fs/promises'
import { createServer } from 'node:http'
import { tmpdir } from 'node:os'
import path from 'node:path'
import { expect, onTestFinished } from 'vitest'
import { listen } from '../node/web/web-world.ts'
import { findProgram } from './installed-programs.ts'

export const nginx = findProgram('nginx')

/** @param upstreams The URL to which each prefix is forwarded. */
export async function startNginx(upstreams: Record<string, string>): Promise<string> {
  const folder = await mkdtemp(path.join(tmpdir(), 'mpreg-nginx-'))
  const placeholder = createServer()
  const address = await listen(placeholder)
  await once(placeholder.close(), 'close')
  const locations = Object.entries(upstreams).map(
    ([prefix, url]) => `location ${prefix}/ {
      proxy_pass ${url}/;
      proxy_http_version 1.1;
      proxy_set_header Host $http_host;
      proxy_set_header X-Forwarded-Prefix ${prefix};
      proxy_set_header Upgrade $http_upgrade;
      proxy_set_header Connection $http_connection;
      proxy_buffering off;
    }`,
  )
  const temporary = ['client_body', 'proxy', 'fastcgi', 'uwsgi', 'scgi'].map(
    (kind) => `${kind}_temp_path ${kind};`,
  )
  await writeFile(
    path.join(folder, 'nginx.conf'),
    `daemon off; master_process off; pid nginx.pid; events {}
    http { access_log off; ${temporary.join(' ')} server { listen ${address}; ${locations.join('\n')} } }`,
  )
  const child = spawn(nginx as string, ['-p', folder, '-c', 'nginx.conf', '-e', 'stderr'], {
    stdio: 'ignore',
  })
  const exited = once(child, 'exit')
  onTestFinished(async () => {
    child.kill()
    await exited
    await rm(folder, { recursive: true })
  })
  await expect.poll(() => fetch(`http://${address}`), { timeout: 60_000 }).toBeDefined()
  return address
}
