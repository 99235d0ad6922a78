// Does what `tsc` does, inside the test worker. A process would spend most of its time on parsing the same libraries again.
import { join } from 'node:path';
import ts from 'typescript';
import { expect } from 'vitest';

/** Without `skipLibCheck`, these declarations would take a minute, although no change of ours can break them. */
const UNCHECKED = /\/node_modules\/(typebox|typescript)\//;

const libraries = new Map<string, ts.SourceFile | undefined>();

/** Compiles a folder with its tsconfig.json, or with `config` in its place. Fails the test on any error. */
export function compileProject(folder: string, config?: object): void {
  const path = join(folder, 'tsconfig.json');
  const given: unknown = config ?? ts.readConfigFile(path, (file) => ts.sys.readFile(file)).config;
  const { options, fileNames, errors } = ts.parseJsonConfigFileContent(given, ts.sys, folder, {}, path);
  const disk = ts.createCompilerHost(options);
  disk.getCurrentDirectory = () => folder;
  const settings = ts.createDocumentRegistry().getKeyForCompilationSettings(options);
  const getSourceFile: typeof disk.getSourceFile = (file, version) => {
    if (!file.includes('/node_modules/')) return disk.getSourceFile(file, version);
    const key = JSON.stringify([file, version, settings]);
    if (!libraries.has(key)) libraries.set(key, disk.getSourceFile(file, version));
    return libraries.get(key);
  };
  const host = { ...disk, getSourceFile, jsDocParsingMode: ts.JSDocParsingMode.ParseForTypeErrors };
  const program = ts.createProgram({ rootNames: fileNames, options, host });
  const checked = program.getSourceFiles().filter(({ fileName }) => !UNCHECKED.test(fileName));
  const diagnostics = [
    ...errors,
    ...program.getOptionsDiagnostics(),
    ...program.getSyntacticDiagnostics(),
    ...checked.flatMap((file) => program.getSemanticDiagnostics(file)),
    ...program.getGlobalDiagnostics(),
    ...program.emit().diagnostics,
  ];
  expect(ts.formatDiagnostics(diagnostics, host)).toBe('');
}

/** Frees several hundred megabytes for the later files of this worker. */
export const forgetLibraries = (): void => libraries.clear();
