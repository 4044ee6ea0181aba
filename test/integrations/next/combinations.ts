/** Existing projects in which the tutorial must work. Together they have every value and option. */
import { NEWEST_NEXT } from './tutorial-project.ts'

export interface Combination {
  readonly next: string
  readonly bundler: 'Turbopack' | 'webpack'
  /** `yarn` uses Plug'n'Play, which is its default. */
  readonly manager: 'npm' | 'pnpm' | 'yarn' | 'yarn 1' | 'bun'
  readonly isInWorkspace?: boolean
  readonly isJavaScript?: boolean
  /** The application's only file. It decides on the router, and on the use of `src/`. */
  readonly file: string
  readonly config: Readonly<Record<string, unknown>>
  /** The application has rewrites, redirects and a middleware that match all other paths. */
  readonly hasRouting?: boolean
  readonly skipsBuild?: boolean
  /** The first tier that runs its development server. Without one, only the long test does. */
  readonly tier?: 'ci' | 'release'
}

const serverExternalPackages = ['mpreg']

export const COMBINATIONS: readonly Combination[] = [
  {
    next: '15.0.8',
    bundler: 'webpack',
    manager: 'npm',
    file: 'app/layout.tsx',
    config: { serverExternalPackages },
    tier: 'release',
  },
  {
    next: NEWEST_NEXT,
    bundler: 'Turbopack',
    manager: 'pnpm',
    isInWorkspace: true,
    file: 'src/app/layout.page.tsx',
    config: {
      serverExternalPackages,
      basePath: '/shop',
      trailingSlash: true,
      assetPrefix: '/shop/assets',
      distDir: 'build',
      output: 'standalone',
      cacheComponents: true,
      pageExtensions: ['page.tsx', 'page.ts'],
      deploymentId: 'first',
      typedRoutes: true,
      reactCompiler: true,
      outputHashSalt: 'salt',
    },
    tier: 'ci',
  },
  {
    next: '16.1.7',
    bundler: 'webpack',
    manager: 'yarn',
    isJavaScript: true,
    file: 'pages/index.jsx',
    config: {
      i18n: { locales: ['en', 'de'], defaultLocale: 'en' },
      bundlePagesRouterDependencies: true,
      crossOrigin: 'anonymous',
      compiler: { removeConsole: true },
      skipProxyUrlNormalize: true,
    },
  },
  {
    next: '15.5.31',
    bundler: 'Turbopack',
    manager: 'bun',
    isJavaScript: true,
    hasRouting: true,
    file: 'app/layout.jsx',
    config: {
      basePath: '/my/shop',
      transpilePackages: ['mpreg'],
      trailingSlash: true,
      skipTrailingSlashRedirect: true,
      skipMiddlewareUrlNormalize: true,
      compress: false,
      reactStrictMode: false,
      reactProductionProfiling: true,
      productionBrowserSourceMaps: true,
    },
  },
  {
    next: NEWEST_NEXT,
    bundler: 'webpack',
    manager: 'yarn 1',
    isJavaScript: true,
    hasRouting: true,
    skipsBuild: true,
    file: 'app/layout.jsx',
    config: { serverExternalPackages },
  },
]

/** The other members of the type `NextConfig`, by the reason why no combination has them. */
export const UNTRIED_OPTIONS = {
  "They run the application's own code, or apply only to the files and paths that it names": `
    adapterPath env headers instrumentationClientInject instrumentationInject modularizeImports
    outputFileTracingExcludes outputFileTracingIncludes outputFileTracingRoot turbopack webpack`,
  'They concern the rendering and caching of pages, or assets that MPREG does not have': `
    cacheHandler cacheHandlers cacheLife cacheMaxMemorySize excludeDefaultMomentLocales expireTime
    generateBuildId generateEtags htmlLimitedBots images partialPrefetching poweredByHeader
    reactMaxHeadersLength sassOptions staticPageGenerationTimeout supportsImmutableAssets`,
  'They change neither a URL nor a bundle': `
    agentRules allowedDevOrigins cleanDistDir devIndicators enablePrerenderSourceMaps
    httpAgentOptions logging onDemandEntries typescript watchOptions`,
  'They are for applications without route handlers': 'exportPathMap useFileSystemPublicRoutes',
  'They are not stable': 'deprecated experimental',
}
