/**
 * Version of the second agent in tests that need two. All tests share it, because each version is another executable to
 * build. It is higher than any real version.
 */
export const NEWER_VERSION = '99.0.0'
