/**
 * The version of this package, as in package.json. It is repeated here because an application that
 * is bundled into one file has no package.json next to it.
 */
export const SOFTWARE_VERSION = '0.9.0-dev'
