/** Creates the project of a combination, and adds MPREG with the commands of `mpreg init`. */
import path from 'node:path'
import type { Combination } from './combinations.ts'
import type { TutorialProject } from './tutorial-project.ts'

export interface InitAnswer {
  readonly steps: readonly { readonly purpose: string; readonly command: string }[]
  readonly mcp: { mcpServers: { mpreg: { command: string; args: string[] } } }
}

const MANAGERS = {
  npm: { tool: undefined, exec: 'npx --no' },
  pnpm: { tool: 'pnpm@10.34.9', exec: 'pnpm exec' },
  yarn: { tool: '@yarnpkg/cli-dist@4.18.1', exec: 'yarn' },
  bun: { tool: 'bun@1.4.4', exec: 'bun run' },
}
const TYPES = { '@types/node': '24.19.2', '@types/react': '19.3.4', typescript: '5.9.3' }
const LAYOUT = `export default function Layout({ children }: { children: React.ReactNode }) {
  return <html lang="en"><body>{children}</body></html>
}`
const COMPILER_OPTIONS = { strict: true, module: 'esnext', moduleResolution: 'bundler' }

export async function setUpExisting(
  project: TutorialProject,
  combination: Combination,
  tarball: string,
): Promise<InitAnswer> {
  const { config, file, isInWorkspace, isJavaScript, manager } = combination
  const { exec, tool } = MANAGERS[manager]
  if (tool !== undefined) {
    project.write({ 'tools/package.json': '{ "allowScripts": { "bun": true } }' })
    await project.run(`cd tools && npm install --prefer-offline ${tool}`)
  }
  if (manager === 'yarn') {
    const registry = (await project.run('npm config get registry')).trim()
    project.write({
      'project/.yarnrc.yml': `nodeLinker: node-modules\nnpmRegistryServer: ${registry}\n`,
    })
  }
  project.folder = path.join(project.base, 'project')
  if (isInWorkspace) {
    project.write({
      'package.json': '{ "private": true }',
      'pnpm-workspace.yaml': 'packages: [apps/*]\n',
      'apps/ui/package.json': '{ "name": "ui", "version": "1.0.0" }',
    })
    project.folder = path.join(project.folder, 'apps/web')
  }
  const layout = isJavaScript ? LAYOUT.replace(/: \{.*\}/, '') : LAYOUT
  project.write({
    'package.json': JSON.stringify(manifestOf(combination, tarball)),
    'next.config.mjs': `export default ${JSON.stringify(config)}`,
    [file]: file.includes('layout') ? layout : 'export default function Home() { return "Home" }',
    ...(!isJavaScript && {
      'tsconfig.json': JSON.stringify({ compilerOptions: COMPILER_OPTIONS }),
    }),
  })
  const cached = { npm_config_prefer_offline: 'true' }
  await project.run(`${manager} install`, cached)
  const printed = await project.run(`${exec} mpreg init --json`)
  const answer = JSON.parse(/^\{.*\}$/ms.exec(printed)?.[0] ?? printed) as InitAnswer
  await project.run(
    `${answer.steps[0]?.command}`.replace('zod tsx', 'zod@4.6.7 tsx@4.23.16'),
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
      ...(!isJavaScript && TYPES),
    },
  }
}
