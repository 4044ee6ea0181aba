import { globSync, mkdirSync, mkdtempSync, readFileSync, rmSync, writeFileSync } from 'node:fs'
import { tmpdir } from 'node:os'
import path from 'node:path'
import * as fc from 'fast-check'
import { parseSync } from 'oxc-parser'
import { afterAll, describe, expect, it } from 'vitest'
import { root } from '../../../scripts/bootstrap.mjs'
import { endLeftovers, mpreg } from '../../support/run-mpreg.ts'
import { sampled } from '../../support/sampled.ts'

type Files = Record<string, string>

const base = mkdtempSync(path.join(tmpdir(), 'mpreg-init-'))
afterAll(() => {
  endLeftovers()
  rmSync(base, { recursive: true, force: true })
})

const NEXT = { 'package.json': '{ "dependencies": { "next": "16" } }' }
const TYPESCRIPT = { 'tsconfig.json': '{}' }

function projectWith(files: Files): string {
  const folder = mkdtempSync(path.join(base, 'project-'))
  for (const [name, text] of Object.entries(files)) {
    mkdirSync(path.dirname(path.join(folder, name)), { recursive: true })
    writeFileSync(path.join(folder, name), text)
  }
  return folder
}

function filesIn(cwd: string): Files {
  const files = globSync('**/*', { cwd, withFileTypes: true }).filter((entry) => entry.isFile())
  const paths = files.map(({ name, parentPath }) => path.resolve(cwd, parentPath, name))
  return Object.fromEntries(
    paths.map((file) => [path.relative(cwd, file), readFileSync(file, 'utf8')]),
  )
}

async function init(folder: string, ...flags: string[]) {
  const { code, stderr, stdout } = await mpreg(['init', folder, '--json', ...flags])
  expect([code, stderr]).toEqual([0, ''])
  return JSON.parse(stdout) as {
    files: { action: string; file: string; text?: string }[]
    notes: string[]
  }
}

describe('mpreg init', () => {
  it('writes the files of the example into a Next.js project', async () => {
    const config = readFileSync(path.join(root, 'examples/nextjs/next.config.ts'), 'utf8')
    const folder = projectWith({ ...NEXT, ...TYPESCRIPT, 'next.config.ts': config })
    await init(folder)
    const sources = (files: Files) => Object.entries(files).filter(([name]) => /\.tsx?$/.test(name))
    const example = sources(filesIn(path.join(root, 'examples/nextjs')))
    expect(example).toHaveLength(11)
    expect(Object.fromEntries(sources(filesIn(folder)))).toEqual(Object.fromEntries(example))
  })

  it('adds the scheduler and the time limit for a serverless host', async () => {
    const config = "export default { basePath: '/shop', trailingSlash: true } // mpreg"
    const folder = projectWith({ ...NEXT, ...TYPESCRIPT, 'next.config.mjs': config })
    await init(folder, '--serverless')
    const files = filesIn(folder)
    expect(files['lib/mpreg.ts']).toMatch(/import \{ after \}.*serverless: \{ after,/s)
    expect(files['app/mpreg/[...path]/route.ts']).toContain('maxDuration = 60')
    expect(JSON.parse(`${files['vercel.json']}`).crons[0].path).toBe('/shop/mpreg/work/')
  })

  it("writes a schedule for every minute, and says what to do on Vercel's free plan", async () => {
    const folder = projectWith(NEXT)
    const { notes } = await init(folder, '--serverless')
    expect(JSON.parse(`${filesIn(folder)['vercel.json']}`).crons[0].schedule).toBe('* * * * *')
    expect(notes.join()).toMatch(/free plan .* refuses.*another scheduler/)
  })

  it.for([
    ['vercel.ts', "crons: [{ path: '/mpreg/work'"],
    ['vercel.mjs', "crons: [{ path: '/mpreg/work'"],
    ['vercel.toml', '[[crons]]\npath = "/mpreg/work"'],
  ] as const)('adds no second file for Vercel beside %s', async ([file, addition]) => {
    const folder = projectWith({ ...NEXT, [file]: '' })
    const { files } = await init(folder, '--serverless')
    expect(files.filter((one) => one.file.startsWith('vercel.'))).toEqual([
      { action: 'add_by_hand', file, text: expect.stringContaining(addition) },
    ])
    expect(filesIn(folder)).not.toHaveProperty(['vercel.json'])
  })

  it.for([
    ['15.0.3', 'unstable_after as after'],
    ['~15.0.3', 'unstable_after as after'],
    ['^15.0.3', 'after'],
    ['15.1.0', 'after'],
  ] as const)('imports the function after that Next.js %s has', async ([next, imported]) => {
    const folder = projectWith({ 'package.json': JSON.stringify({ dependencies: { next } }) })
    const { notes } = await init(folder, '--serverless')
    const files = filesIn(folder)
    expect(files['lib/mpreg.js']).toContain(`import { ${imported} } from 'next/server'`)
    for (const text of [files['next.config.mjs'], notes.join()])
      expect(text?.includes('experimental: { after: true }')).toBe(imported !== 'after')
  })

  it('says what a project that is already set up needs for a serverless host', async () => {
    const folder = projectWith({ ...NEXT, ...TYPESCRIPT })
    await init(folder)
    const changed = (await init(folder, '--serverless')).files.filter(
      ({ action }) => action !== 'keep',
    )
    expect(changed.map(({ action, file }) => `${action} ${file}`)).toEqual([
      'add_by_hand lib/mpreg.ts',
      'add_by_hand app/mpreg/[...path]/route.ts',
      'create vercel.json',
    ])
  })

  it('writes a handler for a serverless host without Next.js', async () => {
    const folder = projectWith({ 'package.json': '{}' })
    await init(folder, '--serverless')
    const { defineReport } = await import(path.join(folder, 'workflows/report.mjs'))
    const names: string[] = []
    defineReport({ workflow: (name: string) => names.push(name) })
    expect(names).toEqual(['report'])
    expect(filesIn(folder)['workflows/handler.mjs']).toContain("from './report.mjs'")
    expect(filesIn(folder)['workflows/handler.mjs']).toContain('scheduled: true')
    expect(filesIn(folder)['workflows/handler.mjs']).toMatch(/workNow.*\n.*\{ forMs: 50_000 \}/)
  })

  it.for([
    ['Next.js', { ...NEXT, 'app/layout.js': '' }, 'app/report/page.jsx'],
    ['Next.js with src/', { ...NEXT, 'src/app/layout.js': '' }, 'src/instrumentation.js'],
    ['Next.js beside src/', { ...NEXT, 'src/a.js': '', 'pages/a.js': '' }, 'app/report/layout.jsx'],
    ['Node.js', { 'package.json': '{}' }, 'workflows/worker.mjs'],
  ] as const)('writes JavaScript whose imports resolve: %s', async ([, files, expected]) => {
    const folder = projectWith(files)
    await init(folder)
    const written = filesIn(folder)
    expect(Object.keys(written)).toContain(expected)
    for (const [name, text] of Object.entries(written).filter(([one]) => /\.m?jsx?$/.test(one))) {
      expect(parseSync(name, text, { sourceType: 'module' }).errors, name).toEqual([])
      for (const [, target = ''] of text.matchAll(/'(\.\.?\/[^']+)'/g)) {
        const file = path.join(name, '..', target)
        expect(file in written || `${file}.js` in written, `${target} in ${name}`).toBe(true)
      }
    }
  })

  it.for([
    ['file:./db.sqlite', 'MPREG_DATABASE_URL'],
    ['postgres://127.0.0.1:1/app', 'DATABASE_URL'],
  ])('in a project whose database is %s, uses %s', async ([url, variable]) => {
    const folder = projectWith({ ...NEXT, '.env': `DATABASE_URL="${url}"` })
    expect(JSON.stringify(await init(folder))).toContain(`with ${variable} set`)
    expect(filesIn(folder)['lib/mpreg.js']).toContain(`process.env.${variable},`)
  })

  it('writes nothing if a next.config with a basePath cannot be run', async () => {
    const files = {
      ...NEXT,
      'next.config.mjs': "import 'absent'; export default { basePath: '/a' }",
    }
    const folder = projectWith(files)
    expect((await mpreg(['init', folder])).stderr).toContain('could not be run')
    expect(filesIn(folder)).toEqual(files)
  })

  it('changes no existing text, says what to add, and does nothing the second time', async () => {
    const names = [
      'instrumentation.ts',
      'instrumentation.js',
      'next.config.ts',
      'lib/mpreg.ts',
      'workflows/contract.ts',
      'app/report/page.jsx',
      'app/mpreg/[...path]/route.ts',
    ]
    const stemOf = (name: string) => name.replace(/\.\w+$/, '')
    const existing = fc.uniqueArray(fc.constantFrom(...names), { selector: stemOf })
    const notes = fc.constantFrom('', '# Rules', '# Rules\r\n')
    await fc.assert(
      fc.property(existing, notes, async (own, agents) => {
        const before = Object.fromEntries(own.map((name) => [name, '// mine\n']))
        const folder = projectWith({ ...NEXT, ...TYPESCRIPT, ...before, 'AGENTS.md': agents })
        const { files } = await init(folder)
        const after = filesIn(folder)
        expect(after).toMatchObject(before)
        expect(new Set(Object.keys(after).map(stemOf)).size).toBe(Object.keys(after).length)
        expect(after['AGENTS.md']).toMatch(new RegExp(`^${agents}\\s+## MPREG`))
        const advised = files.filter(({ action, text }) => action === 'add_by_hand' && text)
        expect(advised.map(({ file }) => file).sort()).toEqual(own.toSorted())
        const again = (await init(folder)).files.filter(({ action }) => action === 'add_by_hand')
        expect(again).toEqual(advised)
        expect(filesIn(folder)).toEqual(after)
      }),
      { numRuns: sampled(15) },
    )
  })

  it.for([NEXT, { 'package.json': '{}' }])(
    'brings back no replaced sample in %j',
    async (files) => {
      const folder = projectWith(files)
      await init(folder)
      for (const [name, text] of Object.entries(filesIn(folder))) {
        if (name.includes('report')) rmSync(path.join(folder, name))
        else writeFileSync(path.join(folder, name), text.replaceAll('report', 'refund'))
      }
      const adapted = filesIn(folder)
      const { stdout } = await mpreg(['init', folder])
      expect(filesIn(folder)).toEqual(adapted)
      expect(stdout).not.toContain('report')
    },
  )

  it.for(['app/(shop)/report/page.js', 'app/report/route.js', 'pages/report/index.js'])(
    'adds no second route beside %s',
    async (route) => {
      const folder = projectWith({ ...NEXT, [route]: '' })
      await init(folder)
      const routes = Object.keys(filesIn(folder)).filter((name) =>
        /^(app|pages).*report/.test(name),
      )
      expect(routes).toEqual([route])
    },
  )

  it('appends nothing to notes in UTF-16', async () => {
    const folder = projectWith(NEXT)
    const notes = Buffer.from('\ufeff# Rules\r\n', 'utf16le')
    writeFileSync(path.join(folder, 'AGENTS.md'), notes)
    expect((await init(folder)).files.at(-1)).toMatchObject({ action: 'add_by_hand' })
    expect(readFileSync(path.join(folder, 'AGENTS.md'))).toEqual(notes)
  })

  it('prints the lines for existing files, the missing packages and the MCP server', async () => {
    const folder = projectWith({ ...NEXT, 'next.config.mjs': '', 'instrumentation.js': '' })
    const { stdout } = await mpreg(['init', folder])
    expect(stdout).toMatch(/next\.config\.mjs already exists.*\n.*\n +serverExternalPackages/)
    expect(stdout).toMatch(
      /instrumentation\.js already exists.*\n.*\n +if .*\n.*\n.*mpreg\.start\(\)/,
    )
    expect(stdout).toContain('npm install mpreg zod tsx')
    expect(stdout).toContain('"args":["--no","mpreg","mcp"]')
  })

  it.for([
    [{}, /has no package\.json\. Run mpreg init in your project/],
    [{ 'package.json': 'null' }, /must hold a JSON object/],
    [{ 'package.json': '{ "dependencies": { "next": "^14.2.0" } }' }, /needs Next.js 15 or later/],
    [{ ...NEXT, 'node_modules/next/package.json': '{ "version": "14.1.0" }' }, /has 14.1.0/],
    [
      { ...NEXT, 'next.config.js': "module.exports = { output: 'export' }" },
      /no server for a node/,
    ],
    [
      { ...NEXT, 'next.config.js': "module.exports = { pageExtensions: ['mdx'] }" },
      /Add 'js' to pageExt/,
    ],
    [{ 'package.json': '{' }, /package\.json cannot be read/],
    [{ 'package.json': '{}', workflows: '' }, /contract\.mjs cannot be written/],
  ] as const)('explains why it cannot set up a folder with %j', async ([files, message]) => {
    const folder = projectWith(files)
    const { code, stderr } = await mpreg(['init', folder])
    expect([code, stderr]).toEqual([1, expect.stringMatching(message)])
    expect(filesIn(folder)).toEqual(files)
  })
})

describe('mpreg init in a workspace', () => {
  const WORKSPACE = { 'package.json': '{ "workspaces": ["apps/*"] }' }
  const WEB = { 'apps/web/package.json': NEXT['package.json'] }

  it.for([
    ['pnpm add', { 'package.json': '{}', 'pnpm-workspace.yaml': 'packages: [apps/*]' }],
    ['yarn add', { 'yarn.lock': '', 'apps/web/package-lock.json': '' }],
    ['yarn node --import tsx', { 'yarn.lock': '', '.pnp.cjs': '' }],
    ['bun add', { 'bun.lock': '', 'package-lock.json': '' }],
    ['bun run next dev', { 'package.json': '{ "workspaces": [], "packageManager": "bun@1.4.4" }' }],
  ] as const)('prints %s, and no command of npm', async ([command, files]) => {
    const folder = path.join(projectWith({ ...WORKSPACE, ...WEB, ...files }), 'apps/web')
    const { stdout } = await mpreg(['init', folder])
    expect(stdout).toContain(`    ${command}`)
    expect(stdout + filesIn(folder)['AGENTS.md']).not.toMatch(/\bnp[mx]\b/)
  })

  it.for([
    ['pnpm add -w mpreg', { 'pnpm-workspace.yaml': 'packages: [apps/*]' }],
    ['yarn add -W mpreg', { 'yarn.lock': '' }],
    ['yarn add mpreg', { '.yarnrc.yml': '' }],
  ] as const)('prints %s at the root', async ([command, files]) => {
    const { stdout } = await mpreg(['init', projectWith({ ...WORKSPACE, ...files })])
    expect(stdout).toContain(command)
  })

  it.for(['', 'apps/web/'])('names the skill in %snode_modules', async (place) => {
    const skill = { [`${place}node_modules/mpreg/skills/mpreg/SKILL.md`]: 'the skill' }
    const folder = path.join(projectWith({ ...WORKSPACE, ...WEB, ...skill }), 'apps/web')
    await init(folder)
    const [, named = ''] = /`(\S+SKILL\.md)`/.exec(filesIn(folder)['AGENTS.md'] ?? '') ?? []
    expect(readFileSync(path.join(folder, named), 'utf8')).toBe('the skill')
  })
})

describe('mpreg init with a next.config', () => {
  it.for([
    ['{ ...shared }', '/shop'],
    ["async () => ({ basePath: shared.basePath + '/v' + 2 })", '/shop/v2'],
    ["(console.log('text'), setInterval(() => {}, 1000), shared)", '/shop'],
    ["() => { if (process.env.IS_STATIC) return { output: 'export' }; return {} }", ''],
    ['withMissingPlugin(shared)', undefined],
    ['process.exit(1)', undefined],
  ] as const)('follows %j, or says what to add', async ([config, basePath]) => {
    const folder = projectWith({
      ...NEXT,
      'next.config.mjs': `import shared from './shared.mjs'\nexport default ${config}`,
      'shared.mjs': "export default { basePath: '/shop' }",
      'instrumentation.js': '',
    })
    const { stdout } = await mpreg(['init', folder])
    expect(stdout).toContain(basePath === undefined ? 'could not be run' : `is ${basePath}/mpreg.`)
    expect(stdout).toContain(`startThroughRoute('${basePath ?? ''}/mpreg')`)
    expect(filesIn(folder)['app/report/page.jsx']).toContain(`url="${basePath ?? ''}/mpreg"`)
  })

  it('names the files that could take the requests of the route', async () => {
    const own = { 'next.config.js': 'exports.rewrites = () => []', 'src/proxy.ts': '' }
    const { stdout } = await mpreg(['init', projectWith({ ...NEXT, ...own })])
    expect(stdout.match(/\S+(?= neither rewrites)/g)).toEqual(['src/proxy.ts', 'next.config.js'])
  })

  it('gives the files that Next.js looks for one of its pageExtensions', async () => {
    const config = "export default { pageExtensions: ['mdx', 'page.tsx'] }"
    const own = { 'next.config.ts': config, 'app/layout.page.tsx': '' }
    const { files } = await init(projectWith({ ...NEXT, ...TYPESCRIPT, ...own }))
    expect(files.map(({ file }) => file).filter((file) => /^(?:app|instr)/.test(file))).toEqual([
      'instrumentation.page.tsx',
      'app/mpreg/[...path]/route.page.tsx',
      'app/report/page.page.tsx',
    ])
  })
})
