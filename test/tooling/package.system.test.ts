import { spawnSync } from 'node:child_process'
import { existsSync, readFileSync } from 'node:fs'
import path from 'node:path'
import { satisfies } from 'semver'
import { describe, expect, it } from 'vitest'
import { root } from '../../scripts/bootstrap.mjs'

const manifest = JSON.parse(readFileSync(path.join(root, 'package.json'), 'utf8'))

describe('the package', () => {
  it('has a source behind every export', () => {
    const targets = [
      ...JSON.stringify(manifest.exports).matchAll(/"\.\/dist\/([^"]+?)(?:\.d\.ts|\.js)"/g),
    ].map((match) => `src/${match[1]}.ts`)
    expect(targets.length).toBeGreaterThan(0)
    expect(targets.filter((source) => !existsSync(path.join(root, source)))).toEqual([])
  })

  it('holds what its users need and no more', () => {
    const { stdout } = spawnSync('npm', ['pack', '--dry-run', '--json', '--ignore-scripts'], {
      cwd: root,
      encoding: 'utf8',
    })
    const [packed] = Object.values<{ files: { path: string }[] }>(JSON.parse(stdout))
    const files = packed?.files.map((file) => file.path) ?? []
    expect(files).toEqual(
      expect.arrayContaining(['package.json', 'bin/mpreg', 'LICENSE', 'CHANGELOG.md']),
    )
    const allowed =
      /^(?:dist\/.*(?<!\.test)\.(?:js|d\.ts)|dist\/.*\/(?:public|static)\/.*|dist\/vendor\/.*\.LICENSE|dist\/ui\/.*|bin\/.*|docs\/[a-z-]+\.(?:md|png)|package\.json|README\.md|LICENSE|CHANGELOG\.md)$/
    expect(files.filter((file) => !allowed.test(file))).toEqual([])
  })

  it('shares with applications what both use, the API of OpenTelemetry above all: a second copy of that sees no SDK', () => {
    const { dependencies, peerDependencies } = manifest as Record<string, Record<string, string>>
    expect(
      Object.entries(dependencies ?? {}).filter(([, range]) => !range.startsWith('^')),
    ).toEqual([])
    const range = peerDependencies?.['@opentelemetry/api'] ?? ''
    expect(
      ['1.3.0', '1.9.1', '1.10.0', '1.99.0', '2.0.0'].map((version) => satisfies(version, range)),
    ).toEqual([true, true, true, true, false])
  })

  it('uses no hooks but those of packing, for npm skips them under ignore-scripts', () => {
    expect(
      Object.keys(manifest.scripts).filter((name) => /^(?:pre(?!pare$)|post(?!pack$))/.test(name)),
    ).toEqual([])
  })
})
