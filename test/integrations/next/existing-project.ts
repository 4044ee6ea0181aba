/** Creates the project of a combination, and adds MPREG with the commands of `mpreg init`. */
import path from 'node:path'
import type { Combination } from './combinations.ts'
import { pinForPnpm, type TutorialProject } from './tutorial-project.ts'

export interface InitAnswer {
  readonly packageManager: string
  readonly notes: readonly string[]
  readonly steps: readonly { readonly purpose: string; readonly command: string }[]
  readonly mcp: { mcpServers: { mpreg: { command: string; args: string[] } } }
}

const MANAGERS = {
  npm: { tool: undefined, exec: 'npx --no' },
  pnpm: { tool: 'pnpm@12.31.0', exec: 'pnpm exec' },
  yarn: { tool: '@yarnpkg/cli-dist@4.19.0', exec: 'yarn' },
  'yarn 1': { tool: 'yarn@1.22.22', exec: 'yarn' },
  bun: { tool: 'bun@1.5.0', exec: 'bun run' },
}
const TYPES = { '@types/node': '26.6.13', '@types/react': '19.3.5', typescript: '7.1.2' }
/** Next.js 15 calls the JavaScript API of the compiler, which TypeScript 7 lacks. */
const TYPES_OF_15 = { ...TYPES, typescript: '5.9.3' }
const LAYOUT = `export default function Layout({ children }: { children: React.ReactNode }) {
  return <html lang="en"><body>{children}</body></html>
}`
const COMPILER_OPTIONS = { strict: true, module: 'esnext', moduleResolution: 'bundler' }
/** The variable `GREEDY` names the rule that does not leave out the route of MPREG. */
const ROUTING = {
  'routing.mjs': `const source = (rule) => process.env.GREEDY === rule ? '/:path*' : '/:path((?!mpreg/|report|_next/).*)'
export default {
  redirects: async () => [{ source: source('redirect'), destination: '/report', permanent: false }],
  rewrites: async () => ({
    afterFiles: [{ source: source('rewrite'), destination: '/report' }],
    fallback: [{ source: '/:path*', destination: '/report' }],
  }),
}`,
  'middleware.js': `export function middleware({ url }) {
  if (process.env.GREEDY === 'middleware') return Response.redirect(new URL('/en', url), 307)
}`,
}

export async function setUpExisting(
  project: TutorialProject,
  combination: Combination,
  tarball: string,
): Promise<InitAnswer> {
  const { config, file, hasRouting, isInWorkspace, isJavaScript, manager } = combination
  const { exec, tool } = MANAGERS[manager]
  if (tool !== undefined) {
    project.write({ 'tools/package.json': '{ "allowScripts": { "bun": true } }' })
    await project.run(`cd tools && npm install --prefer-offline ${tool}`)
  }
  if (exec === 'yarn') {
    const registry = (await project.run('npm config get registry')).trim()
    project.write(
      manager === 'yarn'
        ? { 'project/.yarnrc.yml': `npmRegistryServer: ${registry}\n` }
        : { 'project/.yarnrc': `registry "${registry}"\ndisable-self-update-check true\n` },
    )
  }
  project.folder = path.join(project.base, 'project')
  if (isInWorkspace) {
    project.write({
      'package.json': '{ "private": true }',
      'pnpm-workspace.yaml': `packages: [apps/*]\n${pinForPnpm()}`,
      'apps/ui/package.json': '{ "name": "ui", "version": "1.0.0" }',
    })
    project.folder = path.join(project.folder, 'apps/web')
  }
  const layout = isJavaScript ? LAYOUT.replace(/: \{.*\}/, '') : LAYOUT
  project.write({
    'package.json': JSON.stringify(manifestOf(combination, tarball)),
    ...(hasRouting && ROUTING),
    // Only the loader of Next.js resolves an import without an extension.
    [isJavaScript ? 'options.mjs' : 'options.ts']: `export default ${JSON.stringify(config)}`,
    [isJavaScript ? 'next.config.mjs' : 'next.config.ts']: [
      `import options from './options${isJavaScript ? '.mjs' : ''}'`,
      hasRouting ? "import routing from './routing.mjs'" : 'const routing = {}',
      'export default { ...options, ...routing }',
    ].join('\n'),
    [file]: file.includes('layout') ? layout : 'export default function Home() { return "Home" }',
    ...(!isJavaScript && {
      'tsconfig.json': JSON.stringify({ compilerOptions: COMPILER_OPTIONS }),
    }),
  })
  const cached = { npm_config_prefer_offline: 'true' }
  await project.run(`${manager.split(' ')[0]} install`, cached)
  const printed = await project.run(`${exec} mpreg init --json`)
  const answer = JSON.parse(/^\{.*\}$/ms.exec(printed)?.[0] ?? printed) as InitAnswer
  await project.run(
    `${answer.steps[0]?.command}`.replace('zod tsx', 'zod@4.7.4 tsx@4.23.18'),
    cached,
  )
  return answer
}

function manifestOf(combination: Combination, tarball: string): object {
  const { bundler, config, isInWorkspace, isJavaScript, next } = combination
  const usual = next.startsWith('15.') ? 'webpack' : 'Turbopack'
  const flag = bundler === usual ? '' : ` --${bundler.toLowerCase()}`
  return {
    name: 'web',
    scripts: { dev: `next dev${flag}`, build: `next build${flag}` },
    dependencies: {
      mpreg: `file:${tarball}`,
      next,
      react: '19.3.1',
      'react-dom': '19.3.1',
      ...(isInWorkspace && { ui: 'workspace:*' }),
      ...(config.reactCompiler === true && { 'babel-plugin-react-compiler': '1.0.0' }),
      ...(!isJavaScript && (next.startsWith('15.') ? TYPES_OF_15 : TYPES)),
    },
  }
}
