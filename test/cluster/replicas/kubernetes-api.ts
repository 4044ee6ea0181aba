/** A real Kubernetes API server and its etcd, on loopback. No controller or kubelet runs. */
import { type ChildProcess, execFile, spawn } from 'node:child_process'
import { generateKeyPairSync, randomUUID } from 'node:crypto'
import { once } from 'node:events'
import { mkdtempSync, rmSync, writeFileSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { setTimeout as sleep } from 'node:timers/promises'
import { promisify } from 'node:util'
import { freePort } from '../../node/storage/postgres-server.ts'

export interface KubernetesApi {
  /** Runs `kubectl` or `helm` against this server. */
  run(program: string, args: string[], input?: string): Promise<{ stdout: string; stderr: string }>
  stop(): Promise<void>
}

export async function startKubernetesApi(): Promise<KubernetesApi> {
  const folder = mkdtempSync(join(tmpdir(), 'mpreg-kubernetes-'))
  const write = (name: string, text: string): string => {
    writeFileSync(join(folder, name), text, { mode: 0o600 })
    return join(folder, name)
  }
  const [etcd, peer, port] = [await freePort(), await freePort(), await freePort()]
  const token = randomUUID()
  const { privateKey } = generateKeyPairSync('ec', { namedCurve: 'P-256' })
  const key = write('key.pem', privateKey.export({ type: 'sec1', format: 'pem' }) as string)
  let log = ''
  const start = (program: string, flags: Record<string, string | number>): ChildProcess => {
    const args = Object.entries(flags).map(([name, value]) => `--${name}=${value}`)
    const child = spawn(program, args, { stdio: ['ignore', 'ignore', 'pipe'] })
    child.stderr.on('data', (part) => {
      log = (log + part).slice(-4_000)
    })
    return child
  }
  const children = [
    start('etcd', {
      'data-dir': join(folder, 'etcd'),
      'listen-client-urls': `http://127.0.0.1:${etcd}`,
      'advertise-client-urls': `http://127.0.0.1:${etcd}`,
      'listen-peer-urls': `http://127.0.0.1:${peer}`,
      'initial-advertise-peer-urls': `http://127.0.0.1:${peer}`,
      'initial-cluster': `default=http://127.0.0.1:${peer}`,
    }),
    start('kube-apiserver', {
      'etcd-servers': `http://127.0.0.1:${etcd}`,
      'bind-address': '127.0.0.1',
      'advertise-address': '127.0.0.1',
      'endpoint-reconciler-type': 'none',
      'secure-port': port,
      'cert-dir': folder,
      'token-auth-file': write('tokens.csv', `${token},admin,1,system:masters\n`),
      'service-account-key-file': key,
      'service-account-signing-key-file': key,
      'service-account-issuer': 'mpreg-test',
      'service-cluster-ip-range': '10.96.0.0/24',
    }),
  ]
  const closed = children.map((child) => once(child, 'close'))
  const cluster = {
    server: `https://127.0.0.1:${port}`,
    'certificate-authority': join(folder, 'apiserver.crt'),
  }
  const config = {
    ...{ apiVersion: 'v1', kind: 'Config', 'current-context': 'test' },
    clusters: [{ name: 'test', cluster }],
    users: [{ name: 'admin', user: { token } }],
    contexts: [{ name: 'test', context: { cluster: 'test', user: 'admin' } }],
  }
  const env = {
    PATH: process.env.PATH,
    HOME: folder,
    KUBECONFIG: write('config', JSON.stringify(config)),
  }
  const api: KubernetesApi = {
    run(program, args, input = '') {
      const running = promisify(execFile)(program, args, { env })
      running.child.stdin?.on('error', () => {}).end(input)
      return running
    },
    async stop() {
      for (const child of children) child.kill('SIGKILL')
      await Promise.all(closed)
      rmSync(folder, { recursive: true })
    },
  }
  const isReady = () => api.run('kubectl', ['get', '--raw=/readyz']).then(Boolean, () => false)
  for (let seconds = 0; !(await isReady()); seconds++) {
    if (seconds === 120 || children.some(({ exitCode }) => exitCode !== null)) {
      await api.stop()
      throw new Error(`the API server did not start:\n${log}`)
    }
    await sleep(1_000)
  }
  return api
}
