import { existsSync, globSync, readFileSync } from 'node:fs'
import path from 'node:path'
import { describe, expect, it } from 'vitest'
import { root } from '../../scripts/bootstrap.mjs'

const readmes = globSync('{scripts,src,test}/**/README.md', { cwd: root })
const guides = globSync(
  ['*.md', 'docs/**/*.md', 'bench/*.md', 'examples/*.md', 'skills/*/*.md', 'llms.txt'],
  { cwd: root },
).concat(readmes)
const forMaintainers = [
  'CONTRIBUTING.md',
  'docs/architecture.md',
  'docs/advanced/systems.md',
  'docs/reference/stored-formats.md',
  'bench/README.md',
  ...readmes,
]

const textOf = (file: string) => readFileSync(path.join(root, file), 'utf8')
const withoutCode = (page: string) => page.replace(/^(`{3,}).*?^\1$/gms, '')

/** Returns the anchors that GitHub generates from the headings of the page. */
function anchorsOf(page: string): Set<string> {
  const headings = [...withoutCode(page).matchAll(/^#+ (.+)$/gm)]
  return new Set(
    headings.map(([, heading = '']) =>
      heading
        .toLowerCase()
        .replace(/[^\w\- ]/g, '')
        .replaceAll(' ', '-'),
    ),
  )
}

function brokenLinks(file: string, page: string): string[] {
  const links = [...withoutCode(page).matchAll(/\]\((?!https?:)([^)\s]+)\)/g)]
  return links
    .map(([, link = '']) => link)
    .filter((link) => {
      const [target = '', anchor] = link.split('#')
      const found = target === '' ? file : path.join(path.dirname(file), target)
      if (!existsSync(path.join(root, found))) return true
      return anchor !== undefined && !anchorsOf(textOf(found)).has(anchor)
    })
}

/** Returns the paths from the root that the page names in backticks, and that do not exist. */
function missingPaths(page: string): string[] {
  const named = page.matchAll(/`((?:bin|docs|examples|lint|scripts|src|test|ui)\/[\w./-]+)`/g)
  return Array.from(named, ([, file = '']) => file).filter(
    (file) => !/NAME|FEATURE/.test(file) && !existsSync(path.join(root, file)),
  )
}

it('names a release of MPREG only in the changelog and the upgrade guide', () => {
  // The page about Python names the releases of that implementation.
  const exempt = /^docs\/(deploy\/upgrading|advanced\/python|reference\/(api\/.*|settings))\.md$/
  const pages = guides.filter((file) => /^(docs|skills)\//.test(file) && !exempt.test(file))
  const release = /\b(?:[Rr]eleases?|[Nn]odes? of|[Ss]ince|[Bb]efore) 0\.\d+\.0|defaults: '0/
  expect(pages.length).toBeGreaterThan(50)
  expect(pages.filter((file) => release.test(textOf(file)))).toEqual([])
})

describe('links in the guides', () => {
  it.each(guides)('lead to pages and headings that exist: %s', (file) => {
    expect(brokenLinks(file, textOf(file))).toEqual([])
  })

  it.each(forMaintainers)('and paths refer to files and folders that exist: %s', (file) => {
    expect(missingPaths(textOf(file))).toEqual([])
  })

  it('and file names without a folder refer to files below their README', () => {
    const named = readmes.flatMap((file) => {
      const own = globSync('**/*.ts', { cwd: path.join(root, path.dirname(file)) })
      const names = new Set(own.map((each) => path.basename(each)))
      const found = textOf(file).matchAll(/`([\w-]+\.ts)`/g)
      return Array.from(found, ([, name = '']) => ({ file, name, exists: names.has(name) }))
    })
    expect(named.length).toBeGreaterThan(10)
    expect(named.filter(({ exists }) => !exists)).toEqual([])
  })

  it('and the pages that messages and comments name exist, with their headings', () => {
    const sources = globSync(['{src,ui,examples}/**/*.{ts,tsx}', 'ops/**/*.*'], { cwd: root })
    const named = sources.flatMap(
      (file) => textOf(file).match(/\bdocs\/[\w/-]+\.md(?:#[\w-]+)?/g) ?? [],
    )
    const page = [...new Set(named)].map((link) => `[page](${link})`).join('\n')
    expect(named.length).toBeGreaterThan(10)
    expect(brokenLinks('README.md', page)).toEqual([])
  })

  it('are reported if they are broken', () => {
    const page =
      '[a](docs/none.md) [b](#none) [c](docs/reference/cli.md#exit-codes) [d](docs/reference/cli.md#none)'
    expect(brokenLinks('README.md', page)).toEqual([
      'docs/none.md',
      '#none',
      'docs/reference/cli.md#none',
    ])
    expect(missingPaths('`src/index.ts` `src/none.ts` `src/jobs/` `src/none/`')).toEqual([
      'src/none.ts',
      'src/none/',
    ])
  })
})
