// esbuild ignores `emitDecoratorMetadata`, without which NestJS injects nothing. So the project's own TypeScript compiles files with decorators.
import type { transform } from 'esbuild';
import { createRequire } from 'node:module';
import { dirname, relative } from 'node:path';
import type TypeScript from 'typescript';
import { ROOT } from '../runtime/data-folder.ts';
import { installCommand } from './package-manager.ts';
import { tsconfigOf } from './toolchain.ts';

/** Compiles files that `entry` imports. Adds to `inputs` the other files on which the results depend. */
export function createDecoratorCompiler(entry: string, esbuild: { transform: typeof transform }, inputs: Set<string>) {
  const programs = new Map<string, TypeScript.Program>();

  /** Resolves with JavaScript, or with undefined if the file needs no metadata. */
  return async (path: string, source: string): Promise<string | undefined> => {
    const tsconfig = /\.[cm]?tsx?$/.test(path) && source.includes('@') ? tsconfigOf(dirname(path)) : undefined;
    if (!tsconfig?.config.compilerOptions?.emitDecoratorMetadata) return undefined;
    const { code } = await esbuild.transform(source, {
      ...{ loader: path.endsWith('x') ? 'tsx' : 'ts', sourcefile: path },
      tsconfigRaw: { compilerOptions: { experimentalDecorators: true } },
    });
    if (!code.includes('__decorateClass')) return undefined;

    const ts = findTypeScript(path, inputs);
    // Only a process that runs this file fails. The others may never import it.
    if (!ts) return `throw new Error(${JSON.stringify(refusalOf(path))});${code}`;
    let program = programs.get(tsconfig.path);
    if (!program?.getSourceFile(path)) {
      program = ts.createProgram([entry, path], optionsOf(ts, tsconfig.path));
      programs.set(tsconfig.path, program);
      // The metadata depends on imported types.
      for (const { fileName } of program.getSourceFiles()) if (!fileName.includes('node_modules')) inputs.add(fileName);
    }
    let emitted = '';
    program.emit(program.getSourceFile(path), (_, text) => (emitted = text));
    if (emitted === '') throw new Error(`TypeScript did not compile ${path}, which needs emitDecoratorMetadata`);
    return emitted;
  };
}

const refusalOf = (path: string): string =>
  `${relative(ROOT, path)} needs emitDecoratorMetadata, which only TypeScript 5 or 6 can compile for us. Run ${installCommand(ROOT, '--save-prod typescript@6')}, because production needs it too, or call startConsumer in the compiled application`;

function findTypeScript(from: string, inputs: Set<string>): typeof TypeScript | undefined {
  const require = createRequire(from);
  // Compile again after TypeScript is installed or replaced.
  for (const folder of require.resolve.paths('typescript') ?? []) inputs.add(`${folder}/typescript`);
  try {
    const found = require('typescript') as typeof TypeScript;
    // Version 7 has no such API.
    return 'createProgram' in found ? found : undefined;
  } catch {
    return undefined;
  }
}

/** Keeps the project's options for the language, but emits one ES module for each file, without checking types. */
function optionsOf(ts: typeof TypeScript, tsconfig: string): TypeScript.CompilerOptions {
  const host = { ...ts.sys, readDirectory: () => [], onUnRecoverableConfigFileDiagnostic: () => undefined };
  const own = Object.entries(ts.getParsedCommandLineOfConfigFile(tsconfig, {}, host)?.options ?? {});
  const kinds: Partial<typeof ts.ModuleKind> = ts.ModuleKind;
  return {
    target: ts.ScriptTarget.ES2022,
    ...Object.fromEntries(own.filter(([name]) => !ABOUT_OUTPUT.test(name))),
    ...{ module: kinds.Preserve ?? ts.ModuleKind.ESNext, moduleResolution: ts.ModuleResolutionKind.Bundler },
    ...{ inlineSourceMap: true, noCheck: true, suppressOutputPathCheck: true, types: [] },
  };
}

const ABOUT_OUTPUT =
  /^(out|noEmit|declaration|emitDeclaration|source|mapRoot|incremental|composite|importHelpers|rewrite)/;
