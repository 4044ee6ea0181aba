import { spawnSync } from 'node:child_process'
import { existsSync, readFileSync } from 'node:fs'
import path from 'node:path'
import { satisfies } from 'semver'
import { describe, expect, it } from 'vitest'
import { root } from '../../scripts/bootstrap.mjs'

const manifest = JSON.parse(readFileSync(path.join(root, 'package.json'), 'utf8'))

function packedFiles(): string[] {
  const { stdout } = spawnSync('npm', ['pack', '--dry-run', '--json', '--ignore-scripts'], {
    cwd: root,
    encoding: 'utf8',
  })
  const [packed] = Object.values<{ files: { path: string }[] }>(JSON.parse(stdout))
  return packed?.files.map((file) => file.path) ?? []
}

describe('the package', () => {
  it('has a source file for every export', () => {
    const targets = [
      ...JSON.stringify(manifest.exports).matchAll(/"\.\/dist\/([^"]+?)(?:\.d\.ts|\.js)"/g),
    ].map((match) => `src/${match[1]}.ts`)
    expect(targets.length).toBeGreaterThan(0)
    expect(targets.filter((source) => !existsSync(path.join(root, source)))).toEqual([])
  })

  it('names the types of every export for compilers that do not read exports', () => {
    const entries = Object.entries<{ default: string | { default: string } }>(manifest.exports)
    for (const [name, { default: target }] of entries) {
      if (name === './package.json') continue
      const file = typeof target === 'string' ? target : target.default
      const named = name === '.' ? manifest.types : manifest.typesVersions['*'][name.slice(2)]?.[0]
      expect(named, name).toBe(file.replace(/\.js$/, '.d.ts'))
    }
  })

  it('contains what its users need and nothing more', () => {
    const files = packedFiles()
    expect(files).toEqual(
      expect.arrayContaining(['package.json', 'bin/mpreg', 'LICENSE', 'CHANGELOG.md']),
    )
    const allowed =
      /^(?:dist\/.*(?<!\.test)\.(?:c?js|d\.c?ts)|dist\/.*\/(?:public|static)\/.*|dist\/vendor\/.*\.LICENSE|dist\/ui\/.*|bin\/.*|docs\/[\w/-]+\.(?:md|png)|(?:examples|ops|skills)\/.*|llms\.txt|(?:bench\/)?(?:package\.json|[A-Z]+\.md)|LICENSE)$/
    expect(files.filter((file) => !allowed.test(file))).toEqual([])
  })

  it('contains the target of every link in its pages', () => {
    const files = packedFiles()
    const targets = files
      .filter((file) => file.endsWith('.md'))
      .flatMap((page) => {
        const text = readFileSync(path.join(root, page), 'utf8').replace(/^(`{3,}).*?^\1$/gms, '')
        const links = text.matchAll(/\]\((?!https?:)([^)#\s]+)/g)
        return Array.from(links, ([, link = '']) =>
          path.posix.join(page, '..', link).replace(/\/$/, ''),
        )
      })
    const isPacked = (target: string) => files.some((file) => `${file}/`.startsWith(`${target}/`))
    expect(targets.length).toBeGreaterThan(100)
    expect(targets.filter((target) => !isPacked(target))).toEqual([])
  })

  it('shares common dependencies with the application, above all the OpenTelemetry API, because a second copy would see no SDK', () => {
    const { dependencies, peerDependencies } = manifest as Record<string, Record<string, string>>
    expect(
      Object.entries(dependencies ?? {}).filter(([, range]) => !range.startsWith('^')),
    ).toEqual([])
    const range = peerDependencies?.['@opentelemetry/api'] ?? ''
    expect(
      ['1.3.0', '1.9.1', '1.10.0', '1.99.0', '2.0.0'].map((version) => satisfies(version, range)),
    ).toEqual([true, true, true, true, false])
  })

  it('uses no lifecycle hooks except those for packing, because npm skips them under ignore-scripts', () => {
    expect(
      Object.keys(manifest.scripts).filter((name) => /^(?:pre(?!pare$)|post(?!pack$))/.test(name)),
    ).toEqual([])
  })
})
