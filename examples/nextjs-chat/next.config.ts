import type { NextConfig } from 'next'

const nextConfig: NextConfig = {
  serverExternalPackages: ['mpreg'],
}

export default nextConfig
