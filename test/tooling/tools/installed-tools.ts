/**
 * A project with the packed package and the third-party tools that it must work in. The tools are
 * too large for package.json, so they are installed once into the user's cache folder.
 */
import { execFileSync } from 'node:child_process'
import { existsSync, mkdirSync, readFileSync, rmSync } from 'node:fs'
import { homedir } from 'node:os'
import path from 'node:path'
import { root } from '../../../scripts/bootstrap.mjs'
import { packCheckout } from '../packed.ts'

const TOOLS = {
  jest: '30.5.2',
  pm2: '7.1.5',
  tsx: '4.23.18',
  // The last major version that resolves modules as Node.js 10 did, which ignores `exports`.
  typescript: '5.9.3',
}

/** These are installed in the versions that the checkout uses. */
const OF_CHECKOUT = [
  '@nestjs/common',
  '@nestjs/core',
  '@opentelemetry/api',
  'react',
  'reflect-metadata',
  'rxjs',
]

/** Installs the tools unless they are cached, and returns the folder of the project. */
export function installTools(): string {
  const { dependencies, devDependencies } = JSON.parse(
    readFileSync(path.join(root, 'package.json'), 'utf8'),
  )
  const shared = Object.fromEntries(OF_CHECKOUT.map((name) => [name, devDependencies[name]]))
  return installCached('mpreg-test-tools', { ...dependencies, ...shared, ...TOOLS })
}

/** Installs packages into a project of this name in the cache, and returns its folder. */
export function installCached(name: string, dependencies: Record<string, string>): string {
  const cache = process.env.XDG_CACHE_HOME ?? path.join(homedir(), '.cache')
  const folder = path.join(cache, name)
  const manifest = JSON.stringify({ dependencies })
  const stamp = path.join(folder, 'installed.json')
  if (existsSync(stamp) && readFileSync(stamp, 'utf8') === manifest) return folder
  mkdirSync(folder, { recursive: true })
  const installer = path.join(root, 'test/tooling/tools/install-once.ts')
  execFileSync(process.execPath, [installer, stamp, manifest])
  return folder
}

/**
 * Replaces the package in the project with one that is packed from the checkout. To test a package
 * that is already packed, set `MPREG_TEST_TARBALL` to its path.
 */
export function installPackage(folder: string): void {
  const tarball = process.env.MPREG_TEST_TARBALL
  const packed = tarball === undefined ? packCheckout() : { tarball, remove() {} }
  const installed = path.join(folder, 'node_modules', 'mpreg')
  rmSync(installed, { recursive: true, force: true })
  mkdirSync(installed)
  execFileSync('tar', ['-xzf', packed.tarball, '-C', installed, '--strip-components=1'])
  packed.remove()
}
