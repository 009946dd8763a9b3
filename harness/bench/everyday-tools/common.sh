# Installs the tools in $TOOLS, and makes a scratch HOME. Needs micromamba, python3 and Debian's perl.
here=$(dirname "$(realpath "$0")")
prefix=$(realpath -m "${TOOLS:-$here/../../../target/everyday-tools}")
PATH=$prefix/js/node_modules/.bin:$prefix/py/bin:$prefix/bin:$PATH
if [ ! -e "$prefix/js/node_modules/.bin/npm" ]; then
    micromamba create --quiet --yes --prefix "$prefix" --channel conda-forge \
        go-yq=4.53.2 nodejs=26.10.0 rclone=1.73.3 restic=0.18.1 zoxide=0.9.9 zstd=1.5.7
    python3 -m venv "$prefix/py"
    pip install --quiet 'python-dotenv[cli]==1.2.5' ruff==0.17.8 tantivy==0.27.0
    npm install --prefix "$prefix/js" npm@12.2.3
fi
scratch=$prefix/scratch
mkdir -p "$scratch/home"
# No variable of the caller may lead a tool to real settings.
clean=(env -i "PATH=$PATH" "HOME=$scratch/home" "SCRATCH_HOME=$scratch/home")
