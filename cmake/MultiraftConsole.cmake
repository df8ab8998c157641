# Builds the console (console/README.md) and compiles its files into the server. Without it the
# files are empty, and /console/ says so.
option(MULTIRAFT_CONSOLE "Build the console, which needs Node.js" ${PROJECT_IS_TOP_LEVEL})

function(mr_embed_console target)
  set(source ${PROJECT_SOURCE_DIR}/console)
  set(bundle ${CMAKE_CURRENT_BINARY_DIR}/console)
  if(NOT MULTIRAFT_CONSOLE)
    file(CONFIGURE OUTPUT ${bundle}/empty CONTENT "")
    foreach(kind css html js svg)
      mr_embed(${target} console_${kind} ${bundle}/empty)
    endforeach()
    return()
  endif()
  find_program(MULTIRAFT_NPM npm)
  if(NOT MULTIRAFT_NPM)
    message(FATAL_ERROR "npm is missing: run scripts/deps, or pass -DMULTIRAFT_CONSOLE=OFF")
  endif()
  # Only what the bundle needs, and apart from the tools that scripts/check_console installs.
  add_custom_command(OUTPUT ${bundle}/installed VERBATIM
    DEPENDS ${source}/package.json ${source}/package-lock.json
    COMMAND ${CMAKE_COMMAND} -E copy ${source}/package.json ${source}/package-lock.json ${bundle}
    COMMAND ${CMAKE_COMMAND} -E chdir ${bundle} ${MULTIRAFT_NPM} ci --omit=dev --ignore-scripts
            --no-audit --no-fund --prefer-offline --loglevel=error
    COMMAND ${CMAKE_COMMAND} -E touch ${bundle}/installed
    COMMENT "Installing the libraries of the console")
  file(MAKE_DIRECTORY ${bundle})
  file(GLOB_RECURSE inputs CONFIGURE_DEPENDS ${source}/src/*)
  add_custom_command(OUTPUT ${bundle}/console.js ${bundle}/console.css VERBATIM
    DEPENDS ${bundle}/installed ${inputs} ${source}/tsconfig.json
    COMMAND ${CMAKE_COMMAND} -E env NODE_PATH=${bundle}/node_modules
            ${bundle}/node_modules/.bin/esbuild ${source}/src/main.tsx --bundle --minify
            --target=es2022 --log-level=warning --outfile=${bundle}/console.js
    COMMENT "Bundling the console")
  mr_embed(${target} console_css ${bundle}/console.css)
  mr_embed(${target} console_html ${source}/src/index.html)
  mr_embed(${target} console_js ${bundle}/console.js)
  mr_embed(${target} console_svg ${source}/src/icon.svg)
endfunction()
